/** The client shows the server's summary, notices and lists, whichever way events and responses overtake each other. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import { openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { Bench, BOB, event, type Frame, message, told, welcome } from "./bench.ts";
import { GROUP, ScriptedServer, scripted } from "./scripted.ts";
import stored from "./store-0.1.0.json" with { type: "json" };
import { until } from "./until.ts";

const TEAM = { conv: GROUP, kind: "group", name: "Team", members: 3, role: "admin", head: 0, read: 0, unread: 0 };

function viewing(t: TestContext, prepare: (server: ScriptedServer) => void = () => {}, store = memoryStore()): ReturnType<typeof scripted> {
  const server = new ScriptedServer(["views"]);
  prepare(server);
  return scripted(t, server, store);
}

function connected(convs: readonly object[], next: string | null = null): { bench: Bench; frames: Frame[] } {
  const bench = new Bench();
  bench.hello();
  const frames = bench.say(welcome({ resumed: false, features: ["views"] }), { t: "snap", at: 10, convs, next }, { t: "live", u: 10 });
  bench.save();
  return { bench, frames };
}

function only(frames: readonly Frame[], kind: string): Frame {
  const [frame, ...others] = frames.filter(({ t }) => t === kind);
  assert.ok(frame && !others.length, `one ${kind} among ${JSON.stringify(frames)}`);
  return frame;
}

function added(user: string, more: object = {}): object {
  return { k: "member", conv: GROUP, user, op: "add", role: "member", by: "anna", ts: 5, ...more };
}

test("a state replaces the summary, and what it lacks is no longer set", () => {
  const { bench } = connected([TEAM]);
  const set = { data: { order: 7 }, tags: ["vip"], key: "k", frozen: true, silenced: true, marked: true, notify: "none", role: "owner", members: 4 };
  const shown = () => JSON.parse(JSON.stringify(bench.state.view.conversation(GROUP)));
  const before = shown();
  bench.say(event(11, "state", { ...TEAM, ...set, ttl_ms: 5000 }));
  assert.deepEqual(shown(), { ...before, ...set, timer: { ms: 5000 } });
  bench.say(event(12, "state", TEAM));
  assert.deepEqual(shown(), before);
});

test("the member count is asked for once per burst, and again if an event overtakes the response", () => {
  const { bench } = connected([TEAM]);
  const first = only(bench.say(event(11, "member", added("ben")), event(12, "member", added("cleo"))), "convs");
  bench.say(event(13, "rename", { conv: GROUP, name: "Crew", ts: 6 }));
  const second = only(bench.say({ t: "convs", id: first.id, convs: [{ ...TEAM, members: 5 }], next: null }), "convs");
  assert.equal(bench.state.view.conversation(GROUP)?.name, "Crew");
  const third = bench.say({ t: "convs", id: second.id, convs: [{ ...TEAM, name: "Crew", members: 5 }], next: null });
  assert.deepEqual([second.conv, bench.state.view.conversation(GROUP)?.members, third], [GROUP, 5, []]);
});

test("a large group is followed from the eseq of its summary, and a state brings the notices", () => {
  const crowd = { ...TEAM, members: 300, head: 1, read: 1, eseq: 900 };
  const { bench, frames } = connected([crowd]);
  bench.say({ t: "page", id: only(frames, "hist").id, msgs: [message(1, "bob", "old")], more: false });
  const request = only(bench.say(event(11, "state", { ...crowd, eseq: 902 })), "hist");
  bench.say({ t: "page", id: request.id, msgs: [message(1, "bob", "new", { rev: 1 })], notices: [added("ben", { after: 1, eseq: 902 })], eseq: 902 });
  assert.deepEqual([request.since, bench.shown(GROUP), bench.state.archive.notices.list(GROUP).length], [900, ["1 new sent"], 1]);
});

test("an event of an unlisted conversation fetches that one, and its mention is news", () => {
  const { bench } = connected([], "more");
  const request = only(bench.say(event(11, "head", { conv: GROUP, cseq: 1, eseq: 8 })), "convs");
  const pull = only(bench.say({ t: "convs", id: request.id, convs: [{ ...TEAM, head: 2, unread: 2, mentions: 1, eseq: 9 }], next: null }), "hist");
  bench.say({ t: "page", id: pull.id, msgs: [message(1, "bob", { mentions: ["alice"] }), message(2, "bob", "next")] });
  const news = bench.changes.flatMap((update) => (update.kind === "incoming" ? [update.message.cseq] : []));
  assert.deepEqual([request.conv, news, bench.state.view.conversation(GROUP)?.mentions], [GROUP, [1, 2], 1]);
});

test("a notice that is both a live event and in a page is listed once, in the page's place", async (t) => {
  const { client, server } = await viewing(t);
  const notices = [added("ben", { after: 0, eseq: 1 }), { k: "of a later release", after: 0, eseq: 2 }, added("cleo", { after: 0, eseq: 3 })];
  server.respond = ({ t }) => (t === "hist" ? { t: "page", msgs: [], notices } : { t: "convs", convs: [], next: null });
  server.send(event(11, "member", added("cleo")));
  await client.loadConversation(GROUP);
  server.send(event(12, "member", added("ben")));
  await client.loadConversation(GROUP);
  assert.deepEqual(client.notices(GROUP).map((notice) => notice.kind === "member" && [notice.user, notice.eseq]), [["ben", 1], ["cleo", 3]]);
  assert.equal(server.commands.filter(({ t }) => t === "hist").length, 1);
});

test("a reply counts once although the page has counted it before its event", async (t) => {
  const { client, server } = await viewing(t, (server) => {
    server.snapshot = { convs: [{ conv: BOB, kind: "direct", with: "bob", head: 3, read: 3, last: [message(3, "bob", "three")] }], next: null };
    server.respond = () => ({ t: "page", msgs: [message(2, "bob", "asked", { replies: 1 })], more: false });
  });
  const amended: number[] = [];
  client.listen((update) => update.kind === "amended" && amended.push(update.cseq));
  await client.loadOlder(BOB);
  server.send(told(11, 4, "bob", "answer", { re: 2 }), told(12, 5, "bob", "late", { re: 1 }));
  assert.deepEqual([client.messages(BOB)[0]?.replies, amended], [1, [1]]);
  server.send(event(13, "del", { cseq: 4, rev: 1 }));
  assert.equal(client.messages(BOB)[0]?.replies, undefined);
});

test("a conversation is opened by its ID with one lookup, and leaves the unread total as it was", async (t) => {
  const old = { conv: "old", kind: "direct", with: "carol", head: 1, read: 0, unread: 1, last: [message(1, "carol", "hello", { conv: "old" })] };
  const { client, server } = await viewing(t, (server) => {
    server.snapshot = { convs: [], next: "more", unread: 5 };
    const unknown = { t: "err", code: 404, name: "not_found", temp: false, msg: "not a member" };
    server.respond = ({ t, conv }) =>
      t === "convs" ? { t, convs: conv === "old" ? [old] : [], next: null, unread: conv ? 1 : 5 } : conv === "foreign" ? unknown : undefined;
  });
  const totals = new Set<number>();
  client.listen(() => totals.add(client.unread));
  await assert.rejects(client.loadOlder("foreign"), { code: 404, message: /not a member/ });
  await client.loadOlder("old");
  assert.deepEqual([client.messages("old")[0]?.body, [...totals], server.commands.some(({ cursor }) => cursor)], ["hello", [5], false]);
});

test("a client that has never connected opens an unlisted conversation", async (t) => {
  const server = new ScriptedServer(["views"]);
  server.snapshot = { convs: [], next: "more" };
  server.respond = ({ t, conv }) => (t === "convs" ? { t, convs: conv ? [TEAM] : [], next: null } : undefined);
  const token = () => sleep(50, "jwt");
  const client = await openClient({ token, urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket });
  t.after(() => client.close());
  assert.equal((await client.loadConversation(GROUP)).name, "Team");
});

test("the blocked users are fetched after a snapshot, follow events, and are stored", async (t) => {
  const store = memoryStore();
  await store.write([["/0/own/user:forgiven", true]]);
  const { client, server } = await viewing(t, (server) => Object.assign(server, { blocks: [["mallory"], [], ["eve"]] }), store);
  await until(client, "all pages are here", () => client.blockedUsers().includes("eve"));
  server.send(event(11, "block", { user: "mallory", on: false }));
  await client.close();
  const { client: next } = await viewing(t, undefined, store);
  assert.deepEqual([next.blockedUsers(), next.conversation("user:eve")?.blocked], [["eve"], true]);
});

test("the answer to a retried block does not undo the later unblock", () => {
  const { bench } = connected([]);
  bench.state.outbox.add({ mid: "m", to: "user:eve", ts: bench.clock.unix(), command: { t: "block", user: "eve" } });
  const first = only(bench.save(), "block");
  const retry = only(bench.resume(event(11, "block", { user: "eve", on: true }), event(12, "block", { user: "eve", on: false })), "block");
  bench.say({ t: "ok", id: retry.id });
  assert.deepEqual([first.mid, retry.mid, bench.state.archive.blocks.list(), bench.state.outbox.all()], ["m", "m", [], []]);
});

test("a mark waits for the read before it, and the next read clears it", async (t) => {
  const { client, server } = await viewing(t);
  server.send(told(11, 3, "bob", "three"));
  let reads = 0;
  server.respond = ({ t }) => (t === "read" && ++reads === 1 ? { t: "err", code: 503, name: "unavailable", temp: true, retry_ms: 20 } : undefined);
  client.markRead(BOB, 3);
  const marking = client.markUnread(BOB);
  for (const _ of ["clears it", "has nothing to clear"]) client.markRead(BOB, 3);
  await Promise.all([marking, client.flush()]);
  assert.deepEqual(server.commands.map(({ t, marked }) => marked ?? t), ["read", "read", true, false]);
});

test("a new group and a read of everything outlast a restart, each as one command with its mid", async (t) => {
  const store = memoryStore();
  const refusal = { t: "err", code: 503, name: "unavailable", temp: true, retry_ms: 60_000 };
  const before = await viewing(t, (server) => Object.assign(server, { respond: () => refusal }), store);
  await before.client.markAllRead({ tag: "vip", until: "queued" });
  await assert.rejects(before.client.makeGroup("Crew", ["bob"], { timeoutMs: 0 }), { queued: true });
  const mids = before.client.pendingChanges().map(({ mid }) => mid);
  t.mock.method(console, "warn", () => {});
  await before.client.close({ timeoutMs: 0 });
  const { client, server } = await viewing(t, undefined, store);
  await client.flush();
  const expected = [{ t: "read", all: true, tag: "vip", mid: mids[0] }, { t: "mk", name: "Crew", users: ["bob"], mid: mids[1] }];
  assert.deepEqual(server.commands.map(({ id: _, ...command }) => command), expected);
});

test("the summaries that an earlier release stored are fetched again, once", async (t) => {
  t.mock.method(Date, "now", () => stored.writtenAt);
  const store = memoryStore();
  await store.write(Object.entries(stored.entries).flatMap(([key, value]) => (key.includes("/o/") ? [] : [[key.replace("alice", ""), value]])));
  const respond = ({ conv }: Frame): object => ({ t: "convs", convs: conv === GROUP ? [TEAM] : [], next: null });
  const { client } = await viewing(t, (server) => Object.assign(server, { respond }), store);
  await until(client, "the role is known", () => client.role(GROUP) === "admin");
  await client.close();
  const { server } = await viewing(t, undefined, store);
  await turn();
  assert.deepEqual(server.commands, []);
});
