/** What the user's role and the backend's rules and restrictions allow, by the server's rules. A user interface offers nothing else. */
import type { ChatClient, Member } from "../client/types.ts";
import { phrase } from "./translate.ts";

export type Action = "edit" | "delete" | "deleteOthers" | "pin" | "setTimer" | "addMembers" | "rename" | "listMembers" | "leave";

const FEATURES: Partial<Record<Action, string>> = { pin: "pins", rename: "rename" };

/** Follows the protocol's table of who may do what. What depends on the role is false while that is unknown. */
export function may(chat: ChatClient, place: string, action: Action): boolean {
  const feature = FEATURES[action];
  if (feature !== undefined && !chat.features.includes(feature)) return false;
  const { kind, rules, frozen, silenced } = chat.conversation(place) ?? {};
  const [isGroup, isHigh, mayWrite] = [kind !== "direct", isAdmin(chat, place), !frozen && !silenced];
  const mayDelete = !frozen && rules?.delete !== false;
  switch (action) {
    case "edit":
      return !sendRestrictionOf(chat, place) && rules?.edit !== false;
    case "delete":
      return mayDelete;
    case "deleteOthers":
      return mayDelete && isHigh;
    case "pin":
      return mayWrite && (isHigh || !isGroup);
    case "setTimer":
      return mayWrite && (isHigh || !isGroup) && rules?.timer !== false;
    case "rename":
      return mayWrite && isHigh;
    case "addMembers":
      return mayWrite && isGroup && (rules?.add === "member" || (isHigh && rules?.add !== "nobody"));
    case "listMembers":
      return isGroup && (isHigh || rules?.members !== "admin");
    case "leave":
      return isGroup && rules?.leave !== false;
  }
}

function isAdmin(chat: ChatClient, place: string): boolean {
  const role = chat.role(place);
  return role === "owner" || role === "admin";
}

/** Why the user cannot send, edit or react, if that is so. */
export function restrictionOf(chat: ChatClient, place: string): string | undefined {
  const { frozen, silenced } = chat.conversation(place) ?? {};
  return frozen ? phrase("This chat is frozen. Nobody can write in it.") : silenced ? phrase("You are silenced in this chat, and cannot write in it.") : undefined;
}

/** Why the user cannot send, if that is so. Where only admins send, the others can still react. */
export function sendRestrictionOf(chat: ChatClient, place: string): string | undefined {
  const { kind, rules } = chat.conversation(place) ?? {};
  const isReadOnly = kind === "group" && rules?.send === "admin" && !isAdmin(chat, place);
  return restrictionOf(chat, place) ?? (isReadOnly ? phrase("Only admins can send messages here.") : undefined);
}

/** The user's pause between two messages, in milliseconds, rounded up to seconds. 0: slow mode does not apply. */
export function slowModeOf(chat: ChatClient, place: string): number {
  const ms = chat.conversation(place)?.rules?.slow_ms ?? 0;
  return isAdmin(chat, place) ? 0 : Math.ceil(ms / 1000) * 1000;
}

/** Whether the user may remove this member. */
export function outranks(chat: ChatClient, conv: string, { role }: Member): boolean {
  const own = chat.role(conv);
  return !chat.conversation(conv)?.frozen && (own === "owner" ? role !== "owner" : own === "admin" && role === "member");
}
