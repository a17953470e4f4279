/** The reactions that stand below a message. */
import type { ClientMessage } from "../client/types.ts";

export interface ReactionTotal {
  readonly key: string;
  readonly count: number;
  /** Fewer than `count` if the message has more than 256 reactions. */
  readonly users: readonly string[];
}

export function reactionTotals({ reactions, counts = {} }: Pick<ClientMessage, "reactions" | "counts">): ReactionTotal[] {
  // Maps, because a key can be `constructor`.
  const [listed, counted] = [new Map(Object.entries(reactions)), new Map(Object.entries(counts))];
  const totals = [...new Set([...listed.keys(), ...counted.keys()])].map((key) => {
    const users = listed.get(key) ?? [];
    return { key, users, count: Math.max(users.length, counted.get(key) ?? 0) };
  });
  return totals.filter(({ count }) => count > 0);
}
