/** The data that release 0.1.0 stored on a device still opens. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openClient, type Update } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { BOB, event } from "./bench.ts";
import { GROUP, ScriptedServer } from "./scripted.ts";
import stored from "./store-0.1.0.json" with { type: "json" };
import { until } from "./until.ts";

test("a store that 0.1.0 wrote opens offline, resumes, and takes later events", async (t) => {
  // The outbox does not resend a message that is older than 30 days.
  t.mock.method(Date, "now", () => stored.writtenAt);
  const server = new ScriptedServer();
  server.respond = ({ t }) => (t === "send" ? { t: "ok", conv: BOB, cseq: 3, ts: stored.writtenAt } : undefined);
  const store = memoryStore();
  await store.write(Object.entries(stored.entries));
  const chat = await openClient({ user: "alice", token: "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket, store });
  t.after(() => chat.close());
  const shown = () => chat.messages("user:bob").map(({ body, state }) => `${body} ${state}`);
  assert.notEqual(chat.connection.state, "live");
  assert.deepEqual(shown(), ["one sent", "two sent", "unsent sending"]);
  assert.deepEqual([chat.conversation(GROUP)?.name, chat.conversation(BOB)?.unread, chat.visibleTo], ["Team", 1, "contacts"]);

  await until(chat, "the outbox is sent", () => shown().at(-1) === "unsent sent");
  assert.deepEqual(server.resume, { ep: "k1", useq: 12 });
  server.send(event(13, "clear", { upto: 1 }), event(14, "rename", { conv: GROUP, name: "Crew", ts: 1 }));
  assert.deepEqual([shown(), chat.conversation(GROUP)?.name], [["two sent", "unsent sent"], "Crew"]);
});

/** Compiles only while no `switch` over `Update` can be exhaustive. */
export const FUTURE: Update = { kind: "future:any" };
