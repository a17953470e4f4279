/** With many conversations, an operation costs by what it changes. `benchmark.ts` measures the times. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Archive } from "../client/archive.ts";
import type { ChatClient } from "../client/index.ts";
import { event, message } from "./bench.ts";
import { ScriptedServer, scripted } from "./scripted.ts";

const COUNT = 1000;

/** `c0` is the newest. Each has one unread message. */
const CONVS = Array.from({ length: COUNT }, (_, at) => {
  return { conv: `c${at}`, kind: "direct", with: `u${at}`, head: 1, read: 0, last: [message(1, `u${at}`, "hello", { conv: `c${at}`, ts: COUNT - at })] };
});

function crowded(t: TestContext): Promise<{ client: ChatClient; server: ScriptedServer }> {
  const server = new ScriptedServer();
  server.snapshot = { convs: CONVS, next: null };
  return scripted(t, server);
}

test("marking all read is one update, and the server's answers and events cause no other", async (t) => {
  const { client, server } = await crowded(t);
  let u = 10;
  server.respond = ({ conv, upto }) => void server.send(event(++u, "read", { conv, user: "alice", upto }));
  const totals: number[] = [];
  client.listen(({ kind }) => kind === "conversations" && totals.push(client.unread));
  for (const { id, head } of client.conversations()) client.markRead(id, head);
  while (server.commands.length < COUNT) await turn();
  assert.deepEqual(totals, [0]);
});

test("a conversation beyond the loaded pages is found by its ID or its user, and an unknown ID is an error", async (t) => {
  const server = new ScriptedServer();
  server.snapshot = { convs: CONVS.slice(0, 20), next: "20" };
  server.respond = ({ t, cursor, limit, conv }) => {
    if (t === "hist" && conv === "nowhere") return { t: "err", code: 404, name: "not_found", temp: false };
    const end = Number(cursor) + limit;
    return t === "convs" ? { t, convs: CONVS.slice(Number(cursor), end), next: end < COUNT ? `${end}` : null } : undefined;
  };
  const { client } = await scripted(t, server);
  await assert.rejects(client.loadOlder("nowhere"), { code: 404 });
  assert.equal(client.conversations().length, 20);
  await client.loadOlder("c300");
  await client.loadOlder("user:u600");
  assert.deepEqual(["c300", "user:u600"].map((conv) => client.messages(conv)[0]?.body), ["hello", "hello"]);
  await client.mute("user:u999", 1);
  assert.equal(server.commands.at(-1)?.conv, "c999");
});

test("a new message moves its conversation to the top without reading the others", async (t) => {
  const { client, server } = await crowded(t);
  const before = client.conversations();
  assert.equal(client.unread, COUNT);
  const reads = t.mock.method(Archive.prototype, "list");
  server.send(event(11, "msg", message(2, "u500", "news", { conv: "c500" })));
  const [first, ...rest] = client.conversations();
  assert.deepEqual([first?.id, first?.unread, client.unread], ["c500", 2, COUNT + 1]);
  assert.deepEqual([...new Set(reads.mock.calls.map((call) => call.arguments[0]))], ["c500", "user:u500"]);
  assert.ok(before.filter(({ id }) => id !== "c500").every((conv, at) => conv === rest[at]), "the others are the same objects");
  assert.equal(before[500]?.unread, 1, "the previous list is unchanged");
});
