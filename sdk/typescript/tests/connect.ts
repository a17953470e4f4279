/** A client of the library beside a page: somebody to talk to, or another device. */
import type { TestContext } from "node:test";
import { type ChatClient, openClient } from "../client/index.ts";
import { address, token } from "./cluster.ts";

/** It is closed when the test ends. */
export async function connect(t: TestContext, user: string): Promise<ChatClient> {
  const chat = await openClient({ token: () => token(user), urls: [`ws://${await address()}`], transport: "websocket" });
  t.after(() => chat.close());
  return chat;
}
