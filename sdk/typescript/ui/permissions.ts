/** What the user's role and the backend's restrictions allow, by the server's rules. A user interface offers nothing else. */
import type { ChatClient, Member } from "../client/types.ts";

export type Action = "pin" | "setTimer" | "deleteOthers" | "addMembers" | "rename";

/** In a group, admins and the owner may take every action. Both users of a direct conversation may take these. */
const DIRECT: readonly Action[] = ["pin", "setTimer"];
const FEATURES: Partial<Record<Action, string>> = { pin: "pins", rename: "rename" };

/** False while the role is unknown. */
export function may(chat: ChatClient, place: string, action: Action): boolean {
  const feature = FEATURES[action];
  if (feature !== undefined && !chat.features.includes(feature)) return false;
  const role = chat.role(place);
  return chat.conversation(place)?.kind === "direct" ? DIRECT.includes(action) : role === "owner" || role === "admin";
}

/** Why the user cannot send, edit or react, if that is so. */
export function restrictionOf(chat: ChatClient, place: string): string | undefined {
  const { frozen, silenced } = chat.conversation(place) ?? {};
  return frozen ? "This chat is frozen. Nobody can write in it." : silenced ? "You are silenced in this chat, and cannot write in it." : undefined;
}

/** Whether the user may remove this member. */
export function outranks(chat: ChatClient, conv: string, { role }: Member): boolean {
  const own = chat.role(conv);
  return own === "owner" ? role !== "owner" : own === "admin" && role === "member";
}
