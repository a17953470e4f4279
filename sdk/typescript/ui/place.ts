/** A place names a conversation: `user:NAME`, or the ID of a group or of a direct conversation with a key. */
import type { ChatClient, ClientConversation } from "../client/types.ts";

/** Names a conversation in every call of the client; unlike `id` it stays when the server gives one. */
export function placeOf(conversation: ClientConversation): string {
  return conversation.with === undefined ? conversation.id : directWith(conversation.with);
}

export function directWith(user: string): string {
  return `user:${user}`;
}

/** The other user of any direct conversation. For one with a key, it is known once the conversation is listed. */
export function otherOf(chat: Pick<ChatClient, "conversation">, place: string): string | undefined {
  return userOf(place) ?? chat.conversation(place)?.other;
}

/** The place whose avatar stands for a conversation: every direct one has that of its user. */
export function faceOf(conversation: ClientConversation): string {
  return conversation.other === undefined ? placeOf(conversation) : directWith(conversation.other);
}

/** What tells a direct conversation with a key from the pair's others: the string `title` in its `data`, or else the key. */
export function topicOf({ other, data, key }: Pick<ClientConversation, "other" | "data" | "key">): string | undefined {
  if (other === undefined) return undefined;
  const title = (data as { title?: unknown } | null | undefined)?.title;
  return typeof title === "string" && title.trim() !== "" ? title : key;
}

/** The user that a place of the form `user:NAME` names. */
export function userOf(place: string): string | undefined {
  return place.startsWith("user:") ? place.slice("user:".length) : undefined;
}
