/** Reaction keys. Keyboards differ in whether they append the variation selector U+FE0F to an emoji, so comparisons ignore it. */
import type { ClientMessage } from "./types.ts";

type Reactions = ClientMessage["reactions"];

/** Whether `user` has reacted to the message with `key`, in any spelling. */
export function hasReacted({ reactions }: Pick<ClientMessage, "reactions">, user: string, key: string): boolean {
  return Object.entries(reactions).some(([other, users]) => isSame(other, key) && users.includes(user));
}

/** Adds a reaction, in the spelling that the message already has for it. */
export function addReaction(reactions: Reactions, user: string, key: string): Reactions {
  const [spelling, users] = Object.entries(reactions).find(([other]) => isSame(other, key)) ?? [key, []];
  return { ...reactions, [spelling]: [...users, user] };
}

/** Removes a reaction in every spelling, because older messages can have several. */
export function removeReaction(reactions: Reactions, user: string, key: string): Reactions {
  const entries = Object.entries(reactions).flatMap(([other, users]) => {
    const remaining = isSame(other, key) ? users.filter((one) => one !== user) : users;
    return remaining.length ? [[other, remaining] as const] : [];
  });
  return Object.fromEntries(entries);
}

function isSame(one: string, other: string): boolean {
  return one.replaceAll("\uFE0F", "") === other.replaceAll("\uFE0F", "");
}
