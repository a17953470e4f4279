/** How people and conversations are told apart. */
import type { ClientConversation, ClientMessage } from "../client/types.ts";
import { topicOf, userOf } from "./place.ts";
import { english, type Translate } from "./translate.ts";

/** As many as each theme defines. */
const TINTS = 7;

/** A number below 7 that gives a user or a group the same colour on every device. */
export function tintOf(id: string): number {
  return [...id].reduce((hash, character) => (hash * 31 + (character.codePointAt(0) ?? 0)) % 65_521, 0) % TINTS;
}

/** The first letters of up to two words. */
export function initialsOf(name: string): string {
  return name.split(/[\s._-]+/, 2).map((word) => [...word][0] ?? "").join("").toUpperCase();
}

export function isOwn({ from, system }: ClientMessage, user: string | undefined): boolean {
  return from === user && !system;
}

/** The user whose profile a message is shown with. A system message has none, and the `from` of a lost one is no user. */
export function authorOf(message: ClientMessage | undefined): string | undefined {
  return message?.system ? undefined : message?.from;
}

/** Who reads a name, and in which language. */
export interface Reader {
  readonly user?: string | undefined;
  readonly nameOf: (user: string) => string;
  readonly t?: Translate;
}

/** The name of a conversation. */
export function titleOf(place: string, conversation: ClientConversation | undefined, { user, nameOf, t = english }: Reader): string {
  const other = userOf(place) ?? conversation?.other;
  if (other === undefined) return conversation?.name ?? t("Group");
  const topic = conversation && topicOf(conversation);
  return (other === user ? t("{name} (you)", { name: nameOf(other) }) : nameOf(other)) + (topic ? ` · ${topic}` : "");
}

/** The name above a message. A system message never appears as a user's own words. */
export function senderName({ from, system }: ClientMessage, { user, nameOf, t = english }: Reader): string {
  return system ? t("System") : from === user ? t("You") : nameOf(from);
}

export function isMuted(conversation: ClientConversation | undefined): boolean {
  return (conversation?.mutedUntil ?? 0) > Date.now();
}
