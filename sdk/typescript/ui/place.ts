/** A place names a conversation: `user:NAME`, or the ID of a group. */
import type { ClientConversation } from "../client/types.ts";

/** Names a conversation in every call of the client; unlike `id` it stays when the server gives one. */
export function placeOf(conversation: ClientConversation): string {
  return conversation.with === undefined ? conversation.id : directWith(conversation.with);
}

export function directWith(user: string): string {
  return `user:${user}`;
}

/** The user of a direct conversation. */
export function userOf(place: string): string | undefined {
  return place.startsWith("user:") ? place.slice("user:".length) : undefined;
}
