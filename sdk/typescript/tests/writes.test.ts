/** Every write goes through the outbox: it outlasts a restart, keeps its place in its conversation, and can take later messages with it. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type ChatClient, openClient, type Store, type Update } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { Bench, BOB, event, message, told, welcome } from "./bench.ts";
import { GROUP, ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

const QUEUED = { until: "queued" } as const;
const DENIED = { t: "err", code: 403, name: "denied", temp: false, msg: "admins only" };
const QUOTA = { t: "err", code: 429, name: "slow_down", temp: true, retry_ms: 3_600_000 };

/** Lets a client write without a server, and returns its store after it has closed. */
async function writeOffline(t: TestContext, write: (chat: ChatClient) => Promise<unknown>): Promise<Store> {
  t.mock.method(console, "warn", () => {});
  const store = memoryStore();
  await (await scripted(t, undefined, store)).client.close();
  const chat = await openClient({ token: () => undefined, urls: ["ws://scripted.invalid"], webSocket: new ScriptedServer().webSocket, store });
  await write(chat);
  await chat.close({ timeoutMs: 0 });
  return store;
}

/** It stores messages, and refuses the commands of this kind. */
function refusing(kind?: string, refusal: object = DENIED): ScriptedServer {
  const server = new ScriptedServer();
  server.respond = ({ t, to }) => (t === kind ? refusal : t === "send" ? { t: "ok", conv: to.conv ?? BOB, cseq: 9, ts: 1 } : undefined);
  return server;
}

test("every kind of write outlasts a restart, and goes out in order with a mid of its own", async (t) => {
  const store = await writeOffline(t, async (chat) => {
    await Promise.all([
      ...[chat.setTimer(GROUP, 5000, QUEUED), chat.send(GROUP, "vanishes"), chat.edit(GROUP, 1, "x", QUEUED), chat.react(GROUP, 1, "👍", true, QUEUED)],
      ...[chat.pin(GROUP, 1, true, QUEUED), chat.report(GROUP, 1, "spam", QUEUED), chat.delete(GROUP, 1, QUEUED), chat.hide(GROUP, 1, QUEUED)],
      ...[chat.clear(GROUP, 1, QUEUED), chat.mute(GROUP, 1, QUEUED), chat.setArchived(GROUP, true, QUEUED), chat.rename(GROUP, "Crew", QUEUED)],
      ...[chat.addMembers(GROUP, ["eve"], QUEUED), chat.changeRole(GROUP, "eve", "admin", QUEUED), chat.removeMembers(GROUP, ["eve"], QUEUED)],
      ...[chat.leave(GROUP, QUEUED), chat.block("bob", false, QUEUED), chat.block("bob", true, QUEUED), chat.showPresence("nobody", QUEUED)],
    ]);
    assert.equal(await chat.countUnsent(), 19);
    const { mid: _, ...first } = chat.pendingChanges()[0] ?? assert.fail();
    assert.deepEqual(first, { conv: GROUP, command: { t: "timer", ttl_ms: 5000 } });
  });
  assert.equal((await store.list("/0/o/")).length, 1, "the keys are those that the previous release deletes");
  const { client, server } = await scripted(t, refusing(), store);
  await client.flush();
  const writes = server.commands.filter(({ t }) => t !== "pins");
  const kinds = (conv: string | undefined): string => writes.flatMap((command) => ((command.conv ?? command.to?.conv) === conv ? [command.t] : [])).join(" ");
  assert.equal(kinds(GROUP), "timer send edit react pin report del hide clear set set rename add role remove leave");
  assert.equal(kinds(undefined), "unblock show block");
  assert.equal(new Set(writes.flatMap(({ mid }) => mid ?? [])).size, 19);
  // A restored write may be a repeat, so only its event changes the state.
  server.send({ t: "ev", u: 11, k: "block", user: "bob", on: true }, { t: "ev", u: 12, k: "show", presence: "nobody" });
  assert.deepEqual([client.conversation(BOB)?.blocked, client.visibleTo, client.pendingChanges()], [true, "nobody", []]);
});

for (const [kind, guard] of [
  ["timer", (chat: ChatClient) => chat.setTimer(GROUP, 5000, QUEUED)],
  ["remove", (chat: ChatClient) => chat.removeMembers(GROUP, ["eve"], QUEUED)],
] as const) {
  test(`the messages behind a failed ${kind} fail with it, and an update reports the change`, async (t) => {
    const store = await writeOffline(t, (chat) => Promise.all([chat.send(GROUP, "before"), guard(chat), chat.send(GROUP, "secret"), chat.send(BOB, "elsewhere")]));
    const server = refusing(kind);
    const chat = await openClient({ token: "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket, store });
    t.after(() => chat.close());
    const refused: string[] = [];
    chat.listen((update) => update.kind === "refused" && refused.push(`${update.change.command.t}: ${update.error.message}`));
    await assert.rejects(chat.flush(), /failed: admins only/);
    await chat.sendAndWait(GROUP, "afterwards");
    assert.deepEqual(server.commands.flatMap(({ body }) => body ?? []), ["before", "elsewhere", "afterwards"]);
    assert.deepEqual([chat.failed().map(({ body }) => body), refused], [["secret"], [`${kind}: admins only`]]);
  });
}

test("another failed change stops no message, and only its caller hears of it", async (t) => {
  const { client } = await scripted(t, refusing("react"));
  const updates: Update["kind"][] = [];
  client.listen(({ kind }) => updates.push(kind));
  await Promise.all([assert.rejects(client.react(BOB, 1, "👍", true), { code: 403, reason: "denied" }), client.sendAndWait(BOB, "hello")]);
  assert.ok(!updates.includes("refused"));
});

test("a change that times out says that it stays queued", async (t) => {
  await writeOffline(t, async (chat) => {
    await assert.rejects(chat.delete(BOB, 1, { timeoutMs: 0 }), { queued: true, message: /has not confirmed 1 write/ });
    assert.equal(chat.pendingChanges().length, 1);
  });
});

test("a queued change resolves only when the store has it", async (t) => {
  const memory = memoryStore();
  const { client } = await scripted(t, undefined, memory);
  await client.countUnsent();
  t.mock.method(memory, "write", () => Promise.reject(new Error("the disk is full")));
  await assert.rejects(client.block("bob", true, QUEUED), /the disk is full/);
});

test("the quota for messages does not delay a block of another user", async (t) => {
  t.mock.method(console, "warn", () => {});
  const { client } = await scripted(t, refusing("send", QUOTA));
  await client.send(BOB, "over the quota");
  await until(client, "it is delayed", () => !!client.sendDelay(BOB));
  await client.block("eve", true, { timeoutMs: 1000 });
  await client.close({ timeoutMs: 0 });
});

test("a timer behind the first message of a chat waits for the chat's ID", async (t) => {
  const server = new ScriptedServer();
  server.respond = ({ t }) => (t === "send" ? { t: "ok", conv: "new", cseq: 1, ts: 1 } : undefined);
  const { client } = await scripted(t, server);
  const [first, timer] = [client.sendAndWait("user:eve", "hello"), client.setTimer("user:eve", 5000)];
  await first;
  await turn();
  server.send(event(11, "conv", { conv: "new", kind: "direct", with: "eve", head: 0, read: 0 }));
  await timer;
  assert.equal(server.commands.at(-1)?.conv, "new");
});

test("a cancelled message is not sent, also after a restart", async (t) => {
  const store = await writeOffline(t, async (chat) => {
    const [{ mid = "" }] = await Promise.all([chat.send(BOB, "oops"), chat.send(BOB, "meant")]);
    assert.deepEqual([await chat.cancel(BOB, mid), await chat.cancel(BOB, mid), await chat.countUnsent()], [true, false, 1]);
    assert.deepEqual(chat.messages(BOB).slice(2).map(({ body }) => body), ["meant"]);
  });
  const { client, server } = await scripted(t, refusing(), store);
  await client.flush();
  assert.deepEqual(server.commands.map(({ body }) => body), ["meant"]);
});

test("a cancelled message that had reached the server is deleted", () => {
  const before = new Bench();
  before.live();
  const mid = before.write("oops");
  assert.equal(before.save()[0]?.mid, mid);
  before.state.outbox.cancel(mid);
  before.save();
  const after = new Bench(before.disk);
  after.hello();
  after.say(welcome({ resumed: true }), told(11, 1, "alice", "oops", { mid }), { t: "live", u: 11 });
  assert.deepEqual(after.save().map(({ t, conv, cseq }) => [t, conv, cseq]), [["del", BOB, 1]]);
});

test("a change is repeated with its mid, and is dropped after a restore because its number means another message", () => {
  const bench = new Bench();
  bench.live([message(1, "alice", "mine")]);
  bench.state.outbox.add({ mid: "m", to: "user:bob", ts: bench.clock.unix(), command: { t: "del", conv: BOB, cseq: 1 } });
  assert.deepEqual([bench.save(), bench.resume()].map((frames) => frames.map(({ mid }) => mid)), [["m"], ["m"]]);
  bench.state.session.closed(1006);
  bench.hello();
  assert.deepEqual(bench.say(welcome({ resumed: false, ep: "k2" }), { t: "snap", at: 1, convs: [], next: null }, { t: "live", u: 1 }), []);
  assert.equal(bench.changes.filter(({ kind }) => kind === "refused").length, 1);
});

test("the outbox of another tab is merged by time", () => {
  const [other, own] = [new Bench(), new Bench()];
  for (const [at, bench] of [other, own, other, own].entries()) {
    bench.clock.time = at;
    bench.write(at);
  }
  other.save();
  own.state.outbox.restore([...other.disk]);
  own.save();
  assert.deepEqual(new Bench(own.disk).shown("user:bob"), [0, 1, 2, 3].map((body) => `- ${body} sending`));
});
