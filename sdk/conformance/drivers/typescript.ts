/** The driver of the TypeScript client. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
import { type ChatClient, openClient, type Refusal, type Store } from "../../typescript/client/index.ts";
import type { OpenOptions } from "../harness/driver.ts";
import type { Frame } from "../harness/frames.ts";

let opened: ChatClient | undefined;

createInterface(process.stdin).on("close", () => process.exit()).on("line", async (line) => {
  const request = JSON.parse(line);
  const response = await handle(request).then(
    (ok) => ({ ok: ok ?? null }),
    ({ reason, message }: Refusal) => ({ error: { reason, message } }),
  );
  console.log(JSON.stringify({ id: request.id, ...response }));
});

async function handle(request: Frame): Promise<unknown> {
  const { op, conv, body, re } = request;
  if (op === "open") return open(request as OpenOptions);
  if (op === "close") {
    await opened?.close({ timeoutMs: 0 });
    opened = undefined;
    return;
  }
  const chat = opened ?? assert.fail("no client is open");
  switch (op) {
    case "ready":
      return chat.ready();
    case "background":
      return chat.setBackground(request.on);
    case "stopped":
      return chat.connection.state === "stopped" ? chat.connection.why : null;
    case "queue":
      return void (await chat.send(conv, body, { re }));
    case "send":
      return chat.sendAndWait(conv, body).then(({ conv, cseq }) => ({ conv, cseq }));
    case "messages":
      return chat.messages(conv).flatMap(({ cseq, from, body = null }) => (cseq ? { cseq, from, body } : []));
    case "failed":
      return chat.failed().map(({ mid }) => mid);
    case "command":
      return command(chat, request.command);
  }
  throw new Error(`unknown op ${op}`);
}

async function open({ urls, user, folder, tokens }: OpenOptions): Promise<void> {
  let asked = 0;
  const token = typeof tokens === "string" ? tokens : () => tokens[asked++] ?? tokens.at(-1);
  opened = await openClient({ urls, user, token, store: storeIn(folder), transport: "websocket" });
}

function command(chat: ChatClient, { t, conv, cseq, user, users, on, ...frame }: Frame): unknown {
  const calls: Record<string, () => unknown> = {
    read: () => chat.markRead(conv, frame.upto),
    edit: () => chat.edit(conv, cseq, frame.body),
    del: () => chat.delete(conv, cseq),
    react: () => chat.react(conv, cseq, frame.key, on),
    pin: () => chat.pin(conv, cseq, on),
    hide: () => chat.hide(conv, cseq),
    report: () => chat.report(conv, cseq, frame.reason),
    clear: () => chat.clear(conv, frame.upto),
    timer: () => chat.setTimer(conv, frame.ttl_ms),
    set: () => chat.mute(conv, frame.mute_until),
    block: () => chat.block(user, true),
    unblock: () => chat.block(user, false),
    show: () => chat.showPresence(frame.presence),
    mk: () => chat.makeGroup(frame.name, users),
    add: () => chat.addMembers(conv, users),
    remove: () => chat.removeMembers(conv, users),
    role: () => chat.changeRole(conv, user, frame.role),
    rename: () => chat.rename(conv, frame.name),
    leave: () => chat.leave(conv),
    members: async () => (await chat.members(conv)).map(({ user, role }) => `${user}:${role}`),
    pins: () => chat.pins(conv),
    profiles: async () => (await chat.profiles(users)).map(({ user }) => user),
  };
  return (calls[t] ?? assert.fail(`unknown command ${t}`))();
}

/** The client has no durable store of its own for Node.js. */
function storeIn(folder: string): Store {
  mkdirSync(folder, { recursive: true });
  const database = new DatabaseSync(join(folder, "chat.db"));
  database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, value TEXT)");
  const select = database.prepare("SELECT key, value FROM entries WHERE substr(key, 1, length(?1)) = ?1 ORDER BY key");
  const put = database.prepare("REPLACE INTO entries VALUES (?, ?)");
  const remove = database.prepare("DELETE FROM entries WHERE key = ?");
  return {
    list: async (prefix) => select.all(prefix).map(({ key, value }) => [String(key), JSON.parse(String(value))]),
    async write(changes) {
      database.exec("BEGIN");
      for (const [key, value] of changes) {
        if (value === undefined) remove.run(key);
        else put.run(key, JSON.stringify(value));
      }
      database.exec("COMMIT");
    },
    close: () => database.close(),
  };
}
