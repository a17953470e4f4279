/** What can be done with a whole conversation. */
import type { ChatClient, NotifyLevel } from "chatcells";
import { duration, isMuted, may, otherOf } from "chatcells/ui";
import { confirmed } from "./dialog.ts";
import { openMenu, type Item } from "./menu.ts";
import { attempt } from "./notice.ts";
import { goToList } from "./place.ts";
import { displayName } from "./profiles.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/** In the year 9999. */
const FOREVER = 253_370_764_800_000;
const TIMERS = [0, 5 * MINUTE_MS, DAY_MS, 7 * DAY_MS];
const LEVELS: Record<NotifyLevel, string> = { all: "All messages", mentions: "Only mentions", none: "Nothing" };

export function openChatMenu(chat: ChatClient, place: string, opener: HTMLElement): void {
  openMenu("Chat options", opener, chatItems(chat, place, opener));
}

export function chatItems(chat: ChatClient, place: string, opener: HTMLElement): Item[] {
  const conversation = chat.conversation(place);
  const archived = conversation?.archived === true;
  const user = otherOf(chat, place);
  const blockable = user === undefined || user === chat.user ? [] : [blocking(chat, user, conversation?.blocked === true)];
  // Nothing else can be chosen for a conversation that does not exist yet.
  if (conversation === undefined || conversation.id.startsWith("user:")) return blockable;
  const hasViews = chat.features.includes("views");
  return [
    ...(hasViews ? [{ label: "Mark as unread", choose: () => markUnread(chat, place) }] : []),
    ...(may(chat, place, "setTimer") ? [{ label: "Disappearing messages", choose: () => openTimers(chat, place, opener) }] : []),
    isMuted(conversation)
      ? { label: "Unmute", choose: () => void attempt("unmute the chat", chat.mute(place, 0)) }
      : { label: "Mute", choose: () => openMuting(chat, place, opener) },
    ...(hasViews ? [{ label: "Notifications", choose: () => openLevels(chat, place, opener) }] : []),
    { label: archived ? "Unarchive" : "Archive", choose: () => void attempt(archived ? "unarchive the chat" : "archive the chat", chat.setArchived(place, !archived)) },
    ...(chat.features.includes("clear") && conversation.head > 0 ? [clearing(chat, place, conversation.head)] : []),
    ...blockable,
  ];
}

/** An open chat would be read again at once. */
function markUnread(chat: ChatClient, place: string): void {
  void attempt("mark the chat as unread", chat.markUnread(place));
  goToList();
}

function openLevels(chat: ChatClient, place: string, opener: HTMLElement): void {
  const now = chat.conversation(place)?.notify ?? "all";
  const item = (level: NotifyLevel): Item => ({
    label: LEVELS[level],
    checked: level === now,
    choose: () => void attempt("change the notifications", chat.setNotify(place, level)),
  });
  openMenu("Notify me of", opener, (Object.keys(LEVELS) as NotifyLevel[]).map(item));
}

/** Messages that arrive after `upto`, while the user decides, are kept. */
function clearing(chat: ChatClient, place: string, upto: number): Item {
  const clear = async (): Promise<void> => {
    const explanation = "The messages in this chat disappear from all your devices. Others still have them.";
    if (await confirmed("Clear the history?", explanation, "Clear")) await attempt("clear the history", chat.clear(place, upto));
  };
  return { label: "Clear history", danger: true, choose: () => void clear() };
}

function blocking(chat: ChatClient, user: string, blocked: boolean): Item {
  const name = displayName(user);
  if (blocked) return { label: `Unblock ${name}`, choose: () => void attempt(`unblock ${name}`, chat.block(user, false)) };
  const block = async (): Promise<void> => {
    const explanation = "They cannot send you direct messages until you unblock them. You still see each other in groups.";
    if (await confirmed(`Block ${name}?`, explanation, "Block")) await attempt(`block ${name}`, chat.block(user, true));
  };
  return { label: `Block ${name}`, danger: true, choose: () => void block() };
}

function openMuting(chat: ChatClient, place: string, opener: HTMLElement): void {
  const until = (label: string, time: number): Item => ({ label, choose: () => void attempt("mute the chat", chat.mute(place, time)) });
  openMenu("No notifications", opener, [
    until("For 1 hour", Date.now() + 60 * MINUTE_MS),
    until("For 1 day", Date.now() + DAY_MS),
    until("Until I unmute it", FOREVER),
  ]);
}

function openTimers(chat: ChatClient, place: string, opener: HTMLElement): void {
  const now = chat.conversation(place)?.timer?.ms ?? 0;
  const item = (ms: number): Item => ({
    label: ms === 0 ? "Off" : `After ${duration(ms)}`,
    checked: ms === now,
    choose: () => void attempt("set the timer", chat.setTimer(place, ms)),
  });
  // Another application may have chosen something else.
  const times = [...new Set([...TIMERS, now])].sort((a, b) => a - b);
  openMenu("New messages disappear", opener, times.map(item));
}
