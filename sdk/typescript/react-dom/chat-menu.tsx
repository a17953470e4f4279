/** What can be done with a whole conversation. */
import type { ReactNode } from "react";
import type { NotifyLevel } from "../client/types.ts";
import { useChat, useShownConversation } from "../react/index.ts";
import { duration, isMuted, may, otherOf, phrase, QUEUED } from "../ui/index.ts";
import { useReading, useUi } from "./context.ts";
import { IconButton } from "./controls.tsx";
import { Confirm } from "./dialog.tsx";
import { Menu, type MenuItem, type MenuItems } from "./menu.tsx";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/** In the year 9999. */
const FOREVER = 253_370_764_800_000;
const TIMERS = [0, 5 * MINUTE_MS, DAY_MS, 7 * DAY_MS];
const LEVELS: Record<NotifyLevel, string> = { all: phrase("All messages"), mentions: phrase("Only mentions"), none: phrase("Nothing") };

/** `onClose` leaves the conversation's view. Without it there is no "Mark as unread", because an open chat is read again at once. */
export function ChatMenuButton({ place, onClose }: { place: string; onClose: (() => void) | undefined }): ReactNode {
  const [chat, { t, show, queue }, { nameOf }, conversation] = [useChat(), useUi(), useReading(), useShownConversation(place)];
  const other = otherOf(chat, place);
  const blockable = other === chat.user ? undefined : other;
  // Nothing else can be chosen for a conversation that does not exist yet.
  const exists = conversation !== undefined && !conversation.id.startsWith("user:");
  const blocking = (user: string): MenuItem => {
    const name = nameOf(user);
    if (conversation?.blocked) return { label: t("Unblock {name}", { name }), choose: () => queue(chat.block(user, false, QUEUED)) };
    const explanation = t("They cannot send you direct messages until you unblock them. You still see each other in groups.");
    const confirm = <Confirm question={t("Block {name}?", { name })} yes={t("Block")} onYes={() => queue(chat.block(user, true, QUEUED))}>{explanation}</Confirm>;
    return { label: t("Block {name}", { name }), danger: true, choose: () => show(confirm) };
  };
  const settings = (opener: HTMLElement): MenuItems => {
    const [{ archived, head = 0, notify = "all", timer: { ms: timer = 0 } = {} } = {}, hasViews] = [conversation, chat.features.includes("views")];
    const submenu = (label: string, title: string, items: MenuItems): MenuItem => ({ label, choose: () => show(<Menu label={title} opener={opener} items={items} />) });
    // Another application may have chosen another time.
    const timers = [...new Set([...TIMERS, timer])].sort((a, b) => a - b);
    const setTimer = (ms: number): MenuItem => ({
      label: ms ? t("After {duration}", { duration: duration(ms, t) }) : t("Off"),
      checked: ms === timer,
      choose: () => queue(chat.setTimer(place, ms, QUEUED)),
    });
    const mute = (label: string, until: number): MenuItem => ({ label, choose: () => queue(chat.mute(place, until, QUEUED)) });
    const mutes = [mute(t("For 1 hour"), Date.now() + 60 * MINUTE_MS), mute(t("For 1 day"), Date.now() + DAY_MS), mute(t("Until I unmute it"), FOREVER)];
    const setLevel = (level: NotifyLevel): MenuItem => ({ label: t(LEVELS[level]), checked: level === notify, choose: () => queue(chat.setNotify(place, level, QUEUED)) });
    const markUnread = (): void => {
      queue(chat.markUnread(place, QUEUED));
      onClose?.();
    };
    // Messages that arrive while the user decides are kept.
    const clear = (
      <Confirm question={t("Clear the history?")} yes={t("Clear")} onYes={() => queue(chat.clear(place, head, QUEUED))}>
        {t("The messages in this chat disappear from all your devices. Others still have them.")}
      </Confirm>
    );
    return [
      hasViews && onClose && { label: t("Mark as unread"), choose: markUnread },
      may(chat, place, "setTimer") && submenu(t("Disappearing messages"), t("New messages disappear"), timers.map(setTimer)),
      isMuted(conversation) ? mute(t("Unmute"), 0) : submenu(t("Mute"), t("No notifications"), mutes),
      hasViews && submenu(t("Notifications"), t("Notify me of"), (Object.keys(LEVELS) as NotifyLevel[]).map(setLevel)),
      { label: archived ? t("Unarchive") : t("Archive"), choose: () => queue(chat.setArchived(place, !archived, QUEUED)) },
      chat.features.includes("clear") && head > 0 && { label: t("Clear history"), danger: true, choose: () => show(clear) },
    ];
  };
  const open = (opener: HTMLElement): void => show(<Menu label={t("Chat options")} opener={opener} items={[...(exists ? settings(opener) : []), blockable !== undefined && blocking(blockable)]} />);
  return (exists || blockable !== undefined) && <IconButton icon="more" label={t("Chat options")} aria-haspopup="menu" onClick={({ currentTarget }) => open(currentTarget)} />;
}
