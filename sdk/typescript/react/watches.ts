/** Merges the users that components watch into the one list that a client has. */
import type { ChatClient } from "../client/types.ts";

/** For each client, how many components watch each user. */
const watchers = new WeakMap<ChatClient, Map<string, number>>();

/** Returns a function that ends this watch. */
export function watch(chat: ChatClient, user: string): () => void {
  const counts = watchers.get(chat) ?? new Map<string, number>();
  watchers.set(chat, counts);
  const add = (change: number) => {
    const count = (counts.get(user) ?? 0) + change;
    if (count) counts.set(user, count);
    else counts.delete(user);
    // React runs the effects of one render together. Waiting for all of them sends one command, as `watch` ignores an unchanged list.
    queueMicrotask(() => chat.watch([...counts.keys()]));
  };
  add(1);
  return () => add(-1);
}
