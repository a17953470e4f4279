/** Tells of new messages while nobody looks at the page: as a notification of the system, and in the page's title. */
import { bodyMentions } from "chatcells";
import type { ChatClient, ClientConversation, ClientMessage as Message } from "chatcells";
import { isMuted, placeOf, summaryOf } from "chatcells/ui";
import type { Item } from "./menu.ts";
import { storeOf } from "./message-store.ts";
import { attempt, notice } from "./notice.ts";
import { nameOf, senderName } from "./people.ts";
import { hrefOf } from "./place.ts";
import { displayName, loadProfile } from "./profiles.ts";
import { startPushes, stopPushes } from "./push.ts";

/** Browsers offer notifications and workers only over TLS and on localhost. */
const canNotify = "serviceWorker" in navigator && "Notification" in globalThis;

/** The browser only knows whether notifications are allowed, not whether they are wanted. */
function offKey(chat: ChatClient): string {
  return `notifications off ${chat.user}`;
}

function isOn(chat: ChatClient): boolean {
  if (!canNotify || Notification.permission !== "granted") return false;
  try {
    return localStorage.getItem(offKey(chat)) === null;
  } catch {
    // Storage is switched off.
    return true;
  }
}

/** What the menu offers. */
export function notificationItems(chat: ChatClient): Item[] {
  if (!canNotify || Notification.permission === "denied") return [];
  return isOn(chat)
    ? [{ label: "Stop notifying me", choose: () => void switchOff(chat) }]
    : [{ label: "Notify me of new messages", choose: () => void switchOn(chat) }];
}

/** To be called on a click: browsers ignore the question otherwise. */
async function switchOn(chat: ChatClient): Promise<void> {
  if ((await Notification.requestPermission()) !== "granted") return notice("The browser will not show notifications.");
  if (!isOn(chat)) localStorage.removeItem(offKey(chat));
  const isPushed = await startPushes(chat);
  notice(`You will be notified of new messages while this page is ${isPushed ? "closed or " : ""}in the background.`);
}

async function switchOff(chat: ChatClient): Promise<void> {
  const stop = async (): Promise<void> => {
    localStorage.setItem(offKey(chat), "");
    await stopPushes(chat);
  };
  if (await attempt("stop the notifications", stop())) notice("You will no longer be notified of new messages.");
}

/** Each tab is a device of its own, and browsers renew subscriptions: so this one says again where it is to be reached. */
export function renewPushes(chat: ChatClient): void {
  if (isOn(chat)) void startPushes(chat);
}

/** By conversation: ends the watch that withdraws its notification when the message is edited or gone. */
const notified = new Map<string, () => void>();

export async function notify(chat: ChatClient, conv: string, message: Message): Promise<void> {
  if (document.visibilityState === "visible" || !isOn(chat)) return;
  const conversation = chat.conversation(conv);
  if (!isWanted(conversation, message, chat.user ?? "")) return;
  const place = conversation ? placeOf(conversation) : conv;
  const text = summaryOf(message.body);
  const [worker] = await Promise.all([navigator.serviceWorker.ready, loadProfile(message.from)]);
  const options = {
    body: conversation?.kind === "group" || message.system ? `${senderName(message, chat.user)}: ${text}` : text,
    icon: "icon.svg",
    // One for each conversation: the newest takes the place of the one before.
    tag: `${chat.user} ${place}`,
    renotify: true,
    // With the name that this window was opened under.
    data: location.origin + location.pathname + location.search + hrefOf(place),
  };
  await worker.showNotification(nameOf(place, conversation, chat.user), options);
  const withdraw = async (): Promise<void> => {
    for (const notification of await worker.getNotifications({ tag: options.tag })) notification.close();
  };
  notified.get(place)?.();
  notified.set(place, storeOf(chat).whenOutdated(place, message, () => void withdraw()));
}

/** By the server's rules for pushes. */
function isWanted(conversation: ClientConversation | undefined, { body }: Message, user: string): boolean {
  if (conversation?.notify === "none") return false;
  const isQuiet = isMuted(conversation) || conversation?.notify === "mentions";
  return !isQuiet || (conversation?.kind === "group" && bodyMentions(body).includes(user));
}

export function updateTitle(chat: ChatClient): void {
  const { unread } = chat;
  // With the name, as there may be windows of several people.
  document.title = `${unread > 0 ? `(${unread}) ` : ""}${displayName(chat.user ?? "")} · Chatcells`;
}
