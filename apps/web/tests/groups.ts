/** Groups on both sides of the size from which the server reports changes in less detail. */
import type { ChatClient } from "chatcells";
import { name } from "../../../sdk/typescript/tests/cluster.ts";

export const SIZES = [3, 300];

/** The server's limit for one command. */
const USERS_MAX = 256;

/** A group of `owner`, `users` and as many others as it takes. `users` join last. */
export async function groupOf(owner: ChatClient, size: number, users: readonly string[]): Promise<string> {
  const all = [...Array.from({ length: Math.max(0, size - 1 - users.length) }, () => name("member")), ...users];
  const conv = await owner.makeGroup("Team", all.slice(0, USERS_MAX - 1));
  if (all.length >= USERS_MAX) await owner.addMembers(conv, all.slice(USERS_MAX - 1));
  return conv;
}

/** Sends so many messages that the earlier ones are not among those that a new device loads. */
export async function bury(sender: ChatClient, conv: string): Promise<void> {
  await Promise.all(Array.from({ length: 320 }, (_, number) => sender.send(conv, `filler ${number}`)));
  await sender.flush();
}
