/** Shows a notification of the system for each new message while the page is in the background. */
import { bodyMentions, type ChatClient, type ClientConversation, type ClientMessage } from "chatcells";
import type { MenuItem, Ui } from "chatcells/react-dom";
import { type ChatModels, isMuted, placeOf, type Stop, senderName, summaryOf, titleOf, UserError } from "chatcells/ui";
import { hrefOf } from "./place.ts";
import { startPushes, stopPushes } from "./push.ts";
import { read, write } from "./storage.ts";

/** Browsers offer notifications and workers only over TLS and on localhost. */
const canNotify = "serviceWorker" in navigator && "Notification" in globalThis;

/** By conversation: ends the watch that withdraws its notification when the message is edited or gone. */
const notified = new Map<string, Stop>();

export function notificationItem(chat: ChatClient, { attempt, notify }: Ui): MenuItem | false {
  // Browsers ask for permission only after a click.
  const switchOn = async (): Promise<void> => {
    if ((await Notification.requestPermission()) !== "granted") throw new UserError("The browser does not allow them.");
    write("local", offKey(chat), undefined);
    notify(`You will be notified of new messages while this page is ${(await startPushes(chat)) ? "closed or " : ""}in the background.`);
  };
  const switchOff = async (): Promise<void> => {
    write("local", offKey(chat), "");
    await stopPushes(chat);
    notify("You will no longer be notified of new messages.");
  };
  if (!canNotify || Notification.permission === "denied") return false;
  return isOn(chat)
    ? { label: "Stop notifying me", choose: () => void attempt("stop the notifications", switchOff()) }
    : { label: "Notify me of new messages", choose: () => void attempt("start the notifications", switchOn()) };
}

export function followMessages(models: ChatModels): Stop {
  const { chat } = models;
  let isRenewed = false;
  // Each tab is a device of its own, and browsers renew subscriptions, so it registers again on its first connection.
  const renew = (): void => {
    if (isRenewed || chat.connection.state !== "live") return;
    isRenewed = true;
    if (isOn(chat)) void startPushes(chat);
  };
  renew();
  return chat.listen((update) => {
    renew();
    if (update.kind === "incoming" && document.visibilityState !== "visible" && isOn(chat)) void show(models, update.conv, update.message);
  });
}

/** The browser only knows whether notifications are allowed, not whether they are wanted. */
function offKey(chat: ChatClient): string {
  return `notifications off ${chat.user}`;
}

function isOn(chat: ChatClient): boolean {
  return canNotify && Notification.permission === "granted" && read("local", offKey(chat)) === undefined;
}

async function show({ chat, changes, names, messages }: ChatModels, conv: string, message: ClientMessage): Promise<void> {
  const listed = chat.conversation(conv);
  const conversation = listed && changes.conversation(listed);
  if (!isWanted(conversation, message, chat.user ?? "")) return;
  const [place, text] = [conversation ? placeOf(conversation) : conv, summaryOf(message.body)];
  const [worker] = await Promise.all([navigator.serviceWorker.ready, names.profiles.load(message.from)]);
  const options = {
    body: conversation?.kind === "group" || message.system ? `${senderName(message, names.state)}: ${text}` : text,
    icon: "icon.svg",
    // One for each conversation: the newest takes the place of the one before.
    tag: `${chat.user} ${place}`,
    renotify: true,
    // With the name that this window was opened under.
    data: location.origin + location.pathname + location.search + hrefOf(place),
  };
  await worker.showNotification(titleOf(place, conversation, names.state), options);
  const withdraw = async (): Promise<void> => {
    for (const notification of await worker.getNotifications({ tag: options.tag })) notification.close();
  };
  notified.get(place)?.();
  notified.set(place, messages.whenOutdated(place, message, () => void withdraw()));
}

/** By the server's rules for pushes. */
function isWanted(conversation: ClientConversation | undefined, { body }: ClientMessage, user: string): boolean {
  if (conversation?.notify === "none") return false;
  const isQuiet = isMuted(conversation) || conversation?.notify === "mentions";
  return !isQuiet || (conversation?.kind === "group" && bodyMentions(body).includes(user));
}
