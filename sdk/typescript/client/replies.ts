/** The reply counts of loaded messages. A list has no gaps and ends with the newest message, so it has every reply to each of its messages. */
import type { Placed } from "./messages.ts";

/** A message stays the same object while its count does. */
const counted = new WeakMap<Placed, Placed>();

export function withReplies(list: readonly Placed[]): readonly Placed[] {
  const counts = new Map<number, number>();
  for (const { re, deleted } of list) if (re && !deleted) counts.set(re, (counts.get(re) ?? 0) + 1);
  return list.map((message) => {
    const count = counts.get(message.cseq);
    if (count === message.replies) return message;
    const before = counted.get(message);
    if (before && before.replies === count) return before;
    const { replies: _, ...rest } = message;
    const after = count ? { ...rest, replies: count } : rest;
    counted.set(message, after);
    return after;
  });
}
