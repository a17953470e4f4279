/** How people and conversations are told apart. */
import type { ClientConversation, ClientMessage } from "../client/types.ts";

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

export function isMuted(conversation: ClientConversation | undefined): boolean {
  return (conversation?.mutedUntil ?? 0) > Date.now();
}
