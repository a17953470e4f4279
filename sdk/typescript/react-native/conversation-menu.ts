/** What a user can do with any conversation: mute, archive and mark it. */
import type { ChatClient, ClientConversation } from "../client/types.ts";
import { isMuted } from "../ui/people.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import type { SheetContent } from "./sheet.tsx";
import type { Strings } from "./strings.ts";

const MUTE_HOURS = 8;
const HOUR_MS = 3_600_000;
/** The protocol has no mute without an end. */
const ALWAYS_MS = 100 * 365 * 24 * HOUR_MS;

export function conversationActions(chat: ChatClient, conversation: ClientConversation, strings: Strings): SheetContent["actions"] {
  const { id, archived, unread, marked, head } = conversation;
  // The server has no settings for a chat that nobody has written in.
  if (id.startsWith("user:")) return [];
  const muted = isMuted(conversation);
  return [
    muted && { label: strings.unmute, run: () => chat.mute(id, 0, QUEUED) },
    !muted && { label: strings.muteHours(MUTE_HOURS), run: () => chat.mute(id, Date.now() + MUTE_HOURS * HOUR_MS, QUEUED) },
    !muted && { label: strings.muteAlways, run: () => chat.mute(id, Date.now() + ALWAYS_MS, QUEUED) },
    { label: archived ? strings.unarchive : strings.archive, run: () => chat.setArchived(id, !archived, QUEUED) },
    unread > 0 || marked
      ? { label: strings.markRead, run: () => chat.markRead(id, head) }
      : chat.features.includes("views") && { label: strings.markUnread, run: () => chat.markUnread(id, QUEUED) },
  ];
}
