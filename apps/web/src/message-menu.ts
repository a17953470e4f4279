/** What can be done with a message. */
import { hasReacted } from "chatcells";
import type { ChatClient, ClientMessage as Message, ReportReason } from "chatcells";
import { attachmentsOf, isImage, isOwn, isReadable, may, restrictionOf, sendRestrictionOf, shortName, textOf } from "chatcells/ui";
import type { Composer } from "./composer.ts";
import { confirmed } from "./dialog.ts";
import { openEmojiPicker } from "./emoji-picker.ts";
import { openMenu, type Item } from "./menu.ts";
import { storeOf } from "./message-store.ts";
import type { Surroundings } from "./message-view.ts";
import { attempt, notice } from "./notice.ts";

const REACTIONS = { "👍": "Thumbs up", "❤️": "Heart", "😂": "Laughing", "😮": "Surprised", "😢": "Sad", "🎉": "Celebrating" };

const REPORT_REASONS: Record<ReportReason, string> = { spam: "Spam", abuse: "Abuse or harassment", other: "Something else" };

export interface MenuHost {
  readonly composer: Composer;
  readonly around: Surroundings;
}

export function openMessageMenu(chat: ChatClient, place: string, message: Message, opener: HTMLElement, { composer, around }: MenuHost): void {
  const { cseq } = message;
  const mine = isOwn(message, chat.user);
  const { copy, opening } = readingItems(message, around);
  // Without a number the server does not know it yet.
  if (cseq === undefined) return void openMenu("Message actions", opener, [...opening, ...copy, ...cancelling(chat, place, message, composer)]);

  const reactions = Object.entries(REACTIONS).map(([sign, name]): Item => {
    const on = !hasReacted(message, chat.user ?? "", sign);
    return { sign, label: on ? name : `Remove reaction: ${name}`, choose: () => around.react(message, sign, on) };
  });
  const reacting = (...items: Item[]): Item[] => (restrictionOf(chat, place) ? [] : items);
  const writing = (...items: Item[]): Item[] => (sendRestrictionOf(chat, place) ? [] : items);
  const menu = openMenu("Message actions", opener, [
    ...reacting(...reactions, { sign: "+", label: "More reactions", choose: () => openEmojiPicker(opener, (sign) => around.react(message, sign, true)) }),
    ...opening,
    ...(around.thread === undefined
      ? [...writing({ label: "Reply", choose: () => composer.reply(cseq) }), ...threads(chat, place, message, around)]
      : [{ label: "Show in chat", choose: () => around.jumpTo(cseq) }]),
    ...copy,
    ...(may(chat, place, "pin") ? [pinning(chat, place, cseq)] : []),
    ...(mine && isReadable(message.body) ? writing({ label: "Edit", choose: () => composer.edit(message) }) : []),
    ...(!mine && !message.system && chat.features.includes("reports") ? [reporting(chat, place, cseq, opener)] : []),
    ...(mine || may(chat, place, "deleteOthers") ? [{ label: "Delete for everybody", danger: true, choose: () => void remove(chat, place, cseq) }] : []),
    { label: "Delete for me", danger: true, choose: () => void hide(chat, place, cseq) },
  ]);
  const stop = storeOf(chat).whenOutdated(place, message, () => menu.isConnected && menu.hidePopover());
  menu.addEventListener("beforetoggle", stop);
}

/** What needs no membership. */
export function readingItems({ body }: Message, { attachments }: Pick<Surroundings, "attachments">): { copy: Item[]; opening: Item[] } {
  const [text, files] = [textOf(body), attachmentsOf(body)];
  return {
    copy: text === "" ? [] : [{ label: "Copy text", choose: () => void copyText(text) }],
    opening: files.map((file): Item => ({ label: `${isImage(file) ? "View" : "Download"} ${shortName(file.name)}`, choose: () => attachments.open(files, file) })),
  };
}

/** The text returns to the composer. */
function cancelling(chat: ChatClient, place: string, { mid, state, body }: Message, composer: Composer): Item[] {
  if (state !== "sending" || mid === undefined) return [];
  const cancel = async (): Promise<void> => {
    if (await chat.cancel(place, mid)) composer.restore(textOf(body));
    else notice("The message is no longer waiting to be sent.");
  };
  return [{ label: "Cancel sending", danger: true, choose: () => void attempt("cancel the message", cancel()) }];
}

/** A reply belongs to the thread of the message that it answers, unless it has replies of its own. */
function threads(chat: ChatClient, place: string, message: Message, around: Surroundings): Item[] {
  if (!chat.features.includes("search")) return [];
  const hasReplies = around.replies(message) > 0;
  const root = hasReplies ? message.cseq! : (message.re ?? message.cseq!);
  const choose = (): void => around.openThread(root);
  if (hasReplies || message.re !== undefined) return [{ label: "View thread", choose }];
  return sendRestrictionOf(chat, place) ? [] : [{ label: "Reply in thread", choose }];
}

function pinning(chat: ChatClient, place: string, cseq: number): Item {
  const on = !chat.pinned(place).includes(cseq);
  return { label: on ? "Pin" : "Unpin", choose: () => void attempt(on ? "pin the message" : "unpin the message", chat.pin(place, cseq, on)) };
}

function reporting(chat: ChatClient, place: string, cseq: number, opener: HTMLElement): Item {
  const report = async (reason: ReportReason): Promise<void> => {
    if (await attempt("report the message", chat.report(place, cseq, reason))) notice("Reported. The sender is not notified.");
  };
  const reasons = Object.entries(REPORT_REASONS).map(([reason, label]) => ({ label, choose: () => void report(reason as ReportReason) }));
  return { label: "Report", choose: () => openMenu("Report this message as", opener, reasons) };
}

async function remove(chat: ChatClient, place: string, cseq: number): Promise<void> {
  if (await confirmed("Delete this message?", "It disappears for everybody in this chat.", "Delete")) {
    await attempt("delete the message", chat.delete(place, cseq));
  }
}

async function hide(chat: ChatClient, place: string, cseq: number): Promise<void> {
  if (await confirmed("Delete this message for you?", "It disappears from all your devices. Others still have it.", "Delete")) {
    await attempt("delete the message", chat.hide(place, cseq));
  }
}

async function copyText(text: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    notice("Copied.");
  } catch {
    notice("Could not copy the text. The browser does not allow it here.");
  }
}
