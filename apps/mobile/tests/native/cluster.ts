/** The cluster that `tools/test.mjs` has started, and clients on it that each test closes. */
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach } from "@jest/globals";
import type { ChatClient } from "chatcells";
import { type NativeClientOptions, openNativeClient, sqliteStore } from "chatcells/react-native";
import { address, token } from "../../../../sdk/typescript/tests/cluster.ts";
import { openDatabase } from "./database";

export { address, token } from "../../../../sdk/typescript/tests/cluster.ts";
export { until } from "../../../../sdk/typescript/tests/until.ts";

export const folder: string = mkdtempSync(join(tmpdir(), "chatcells-native-"));
const clients: ChatClient[] = [];

afterEach(() => Promise.all(clients.splice(0).map((chat) => chat.close({ timeoutMs: 0 }))));
afterAll(() => rmSync(folder, { recursive: true }));

/** A name that no other test has used. */
export function name(who: string): string {
  return `${who}-${randomUUID().slice(0, 8)}`;
}

/** Each user has one database, which outlasts the client. */
export async function open(user: string, options: Partial<NativeClientOptions> = {}): Promise<ChatClient> {
  const store = await sqliteStore(openDatabase(join(folder, user)));
  const chat = await openNativeClient({ urls: [`http://${await address()}`], token: await token(user), user, store, ...options });
  clients.push(chat);
  return chat;
}
