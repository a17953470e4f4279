/** Programs written against release 0.1.0 keep running, and the data that it stored still opens. `npm run check` compiles the program. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Chat, Store, Update } from "../client/types.ts";
import { BOB, event, told } from "./bench.ts";
import { EXHAUSTIVE, MapStore, start } from "./compatibility/program.ts";
import stored from "./compatibility/store-0.1.0.json" with { type: "json" };
import { GROUP, ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

async function started(t: TestContext, server: ScriptedServer, store: Store, log: string[] = []): Promise<Chat> {
  const chat = await start({ user: "alice", token: async () => "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket, store }, log);
  t.after(() => chat.close());
  return chat;
}

test("a 0.1.0 program gets only the changes and fields that it knows, and sees the effects of later events", async (t) => {
  // The client logs what a listener throws.
  const errors = t.mock.method(console, "error", () => {});
  const [server, log] = [new ScriptedServer(), [] as string[]];
  const chat = await started(t, server, new MapStore(), log);
  await until(chat, "it is connected", () => chat.connection.state === "live");
  log.length = 0;
  server.send(
    event(11, "pin", { cseq: 2, on: true, by: "bob" }),
    event(12, "rename", { conv: GROUP, name: "Crew", by: "bob", ts: 1 }),
    event(13, "member", { conv: GROUP, user: "alice", op: "role", role: "owner", by: "bob", ts: 2 }),
    event(14, "clear", { upto: 1 }),
    told(15, 3, "bob", "three"),
  );
  assert.deepEqual(errors.mock.calls, []);
  assert.deepEqual(log, ["conversations", `messages ${BOB}`, "incoming three"]);
  assert.equal(chat.conversation(GROUP)?.name, "Crew");
  assert.deepEqual(chat.messages(BOB).map(({ body }) => body), ["two", "three"]);
  assert.deepEqual(chat.conversations().flatMap(Object.keys).filter((key) => !(key in EXHAUSTIVE.conversation)), []);
});

test("a function that subscribes twice is called once", async (t) => {
  const { client, server } = await scripted(t);
  const kinds: string[] = [];
  const subscriber = ({ kind }: Update) => kinds.push(kind);
  client.subscribe(subscriber);
  const unsubscribe = client.subscribe(subscriber);
  server.send(event(11, "set", { mute_until: 0, archived: true }));
  unsubscribe();
  server.send(event(12, "set", { mute_until: 0, archived: false }));
  assert.deepEqual(kinds, ["conversations"]);
});

test("a store that 0.1.0 wrote opens offline, resumes, and takes later events", async (t) => {
  // The outbox does not resend a message that is older than 30 days.
  t.mock.method(Date, "now", () => stored.writtenAt);
  const server = new ScriptedServer();
  server.respond = ({ t }) => (t === "send" ? { t: "ok", conv: BOB, cseq: 3, ts: stored.writtenAt } : undefined);
  const chat = await started(t, server, new MapStore(Object.entries(stored.entries)));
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
