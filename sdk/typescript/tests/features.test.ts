/** Pins, renames, cleared histories and roles in the local state, and the calls that change them. No server is needed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "../client/frames.ts";
import { memoryStore } from "../client/memory.ts";
import { takeOlder } from "../client/pages.ts";
import { Bench, BOB, event, type Frame, message, START, told, welcome } from "./bench.ts";
import { FEATURES, GROUP, ScriptedServer, scripted } from "./scripted.ts";

const MINUTE = 60_000;
const DIRECT = { conv: BOB, kind: "direct", with: "bob", head: 9, read: 9, last: [message(9, "bob", "i")] };
const TEAM = { conv: GROUP, kind: "group", name: "Team", members: 3, head: 0, read: 0 };
const LEVEL_TOO_LOW = { t: "err", code: 503, name: "unavailable", temp: true, msg: "this command requires feature level 2" };

function pinned({ state }: Bench, conv = BOB): readonly number[] {
  return state.archive.pins.list(conv);
}

/** Answers the one `pins` request among these frames. */
function answerPins(bench: Bench, frames: Frame[], pins: number[]): Frame[] {
  const requests = frames.filter(({ t }) => t === "pins");
  assert.equal(requests.length, 1);
  return bench.say({ t: "pins", id: requests[0]?.id, conv: requests[0]?.conv, pins });
}

/** Messages 5 to 9 are loaded, of which 8 expires, and these are pinned. The next event is 12. */
function withPins(...pins: number[]): Bench {
  const bench = new Bench();
  bench.live([5, 6, 7, 8, 9].map((cseq) => message(cseq, "bob", cseq, cseq === 8 ? { exp: START + MINUTE } : {})));
  answerPins(bench, bench.say(event(11, "pin", { cseq: pins[0], on: true })), pins);
  return bench;
}

function snapshot(bench: Bench, convs: object[], fields: object = {}): Frame[] {
  bench.save();
  bench.state.session.closed(4301);
  bench.hello();
  return bench.say(welcome({ resumed: false, ...fields }), { t: "snap", at: 20, convs, next: null }, { t: "live", u: 20 });
}

test("features come from the welcome, and survive a restart and a poll that resumes", () => {
  const bench = new Bench();
  bench.live();
  bench.state.session.closed(1006);
  bench.hello();
  bench.say(welcome({ resumed: true, features: FEATURES }));
  assert.equal(bench.changes.filter(({ kind }) => kind === "features").length, 1);
  bench.save();
  const later = new Bench(bench.disk);
  later.hello();
  later.say(welcome({ resumed: true }));
  assert.deepEqual(later.state.session.features, FEATURES);
  snapshot(later, [], { features: ["pins"] });
  assert.deepEqual(later.state.session.features, ["pins"]);
});

test("malformed lists and incomplete events are protocol errors", () => {
  const frames = [welcome({ features: "pins" }), { t: "pins", id: 1, conv: BOB, pins: ["1"] }, event(1, "pin", { cseq: 1 }), event(1, "rename", { ts: 1 }), event(1, "clear", {})];
  for (const frame of frames) assert.throws(() => parse(JSON.stringify(frame)), TypeError);
});

test("the first pin event fetches the other pins, later ones need no request, and a restart keeps them", () => {
  const bench = withPins(2, 7);
  assert.deepEqual(bench.say(event(12, "pin", { cseq: 5, on: true }), event(13, "pin", { cseq: 7, on: false })), []);
  assert.deepEqual(pinned(bench), [2, 5]);
  const before = pinned(bench);
  bench.say(event(14, "pin", { cseq: 5, on: true }));
  assert.equal(pinned(bench), before, "the same array until it changes");
  bench.save();
  assert.deepEqual(pinned(new Bench(bench.disk)), [2, 5]);
});

test("a deleted, hidden, cleared or expired message is unpinned, whether or not it is loaded", () => {
  const bench = withPins(1, 2, 3, 6, 8, 9);
  bench.say(event(12, "del", { cseq: 2, rev: 1 }), event(13, "hide", { cseq: 3 }), event(14, "del", { cseq: 6, rev: 1 }), event(15, "clear", { upto: 1 }));
  assert.deepEqual(pinned(bench), [8, 9]);
  bench.changes.length = 0;
  bench.pass(MINUTE);
  assert.deepEqual(pinned(bench), [9]);
  assert.deepEqual(bench.changes.filter(({ kind }) => kind === "pins"), [{ kind: "pins", conv: BOB }]);
});

test("a pins response that an event overtook is fetched again", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "a"), message(2, "bob", "b")]);
  const first = bench.say(event(11, "pin", { cseq: 1, on: true }));
  bench.say(event(12, "pin", { cseq: 2, on: true }));
  const second = answerPins(bench, first, [1]);
  assert.deepEqual(answerPins(bench, second, [1, 2]), []);
  assert.deepEqual(pinned(bench), [1, 2]);
});

test("a head event refetches the pins of a tracked group only, and leaving forgets them", () => {
  const bench = new Bench();
  bench.live();
  const head = (u: number) => bench.say(event(u, "head", { conv: GROUP, cseq: 4, eseq: u }));
  bench.say(event(11, "conv", TEAM));
  assert.deepEqual(head(12).map(({ t }) => t), ["hist", "inline"]);
  bench.state.archive.pins.fetched(GROUP, [1], bench.state.archive.pins.version(GROUP));
  answerPins(bench, head(13), [1, 4]);
  assert.deepEqual(pinned(bench, GROUP), [1, 4]);
  bench.say(event(14, "member", { conv: GROUP, user: "alice", op: "remove" }));
  bench.save();
  assert.deepEqual([pinned(bench, GROUP), bench.disk.has(`p/${GROUP}`)], [[], false]);
});

test("after a snapshot the pins stay readable until they are fetched again, also across a restart", () => {
  const bench = withPins(2, 7);
  snapshot(bench, [DIRECT]);
  bench.save();
  const later = new Bench(bench.disk);
  assert.deepEqual(pinned(later), [2, 7]);
  later.hello();
  answerPins(later, later.say(welcome({ resumed: true })), [7, 9]);
  assert.deepEqual(pinned(later), [7, 9]);
});

test("pins are dropped in another epoch, and when the server refuses to list them", () => {
  const restored = withPins(2);
  snapshot(restored, [DIRECT], { ep: "k2" });
  assert.deepEqual(pinned(restored), []);
  const removed = withPins(2);
  const [request] = snapshot(removed, []);
  assert.deepEqual(removed.say({ t: "err", id: request?.id, code: 404, name: "not_found", temp: false }), []);
  assert.deepEqual(pinned(removed), []);
});

test("a rename and a change of the own role are applied, reported in order, and stored", () => {
  const bench = new Bench();
  bench.live();
  bench.say(event(11, "conv", TEAM));
  bench.changes.length = 0;
  const role = (u: number, user: string, role: string) => event(u, "member", { conv: GROUP, user, op: "role", role });
  bench.say(event(12, "rename", { conv: GROUP, name: "Crew", by: "bob", ts: 7 }), role(13, "alice", "owner"), role(14, "bob", "admin"));
  assert.deepEqual(bench.changes, [{ kind: "conversations" }, { kind: "renamed", conv: GROUP, name: "Crew", by: "bob", ts: 7 }, { kind: "role", conv: GROUP }]);
  bench.save();
  const kept = new Bench(bench.disk).state.archive.get(GROUP);
  assert.deepEqual([kept?.name, kept?.role, kept?.members], ["Crew", "owner", 3]);
  snapshot(bench, [TEAM]);
  assert.equal(bench.state.archive.get(GROUP)?.role, undefined, "it may have changed unseen");
});

test("a rename and a clear apply to a conversation whose page was read before them", () => {
  const bench = new Bench();
  bench.live();
  const [request] = bench.say(event(11, "rename", { conv: GROUP, name: "Crew", ts: 7 }), event(12, "clear", { conv: GROUP, upto: 1 }));
  bench.say({ t: "convs", id: request?.id, convs: [{ ...TEAM, head: 1, last: [message(1, "bob", "a", { conv: GROUP })] }], next: null });
  assert.deepEqual([bench.state.view.conversation(GROUP)?.name, bench.shown(GROUP)], ["Crew", []]);
});

test("cleared messages leave the list, the store and the unread count, and no page brings them back", () => {
  const bench = new Bench();
  bench.live();
  snapshot(bench, [{ ...DIRECT, read: 0, last: [message(8, "bob", "secret"), message(9, "bob", "secret")] }]);
  bench.say(told(21, 10, "bob", "stays"), event(22, "clear", { upto: 9 }), event(23, "clear", { upto: 3 }));
  takeOlder(bench.state, BOB, { t: "page", id: 1, msgs: [message(7, "bob", "secret")] }, 8);
  bench.save();
  assert.deepEqual(bench.changes.filter(({ kind }) => kind === "cleared"), [{ kind: "cleared", conv: BOB, upto: 9 }]);
  assert.doesNotMatch(JSON.stringify([...bench.disk]), /secret/);
  const later = new Bench(bench.disk);
  assert.deepEqual([later.shown(), later.state.view.conversation(BOB)?.unread], [["10 stays sent"], 1]);
  snapshot(bench, [{ ...DIRECT, head: 10, read: 0, last: [message(10, "bob", "stays")] }]);
  assert.equal(bench.state.view.conversation(BOB)?.unread, 1);
  snapshot(bench, [DIRECT], { ep: "k2" });
  assert.deepEqual(bench.shown(), ["9 i sent"], "another epoch has other messages");
});

test("clear takes effect with its response, stops at the head, and ends paging", async (t) => {
  const { client, server } = await scripted(t);
  await client.clear("user:bob", 1000);
  assert.deepEqual(client.messages(BOB), []);
  server.send(told(11, 3, "bob", "three"));
  assert.deepEqual(client.messages(BOB).map(({ body }) => body), ["three"]);
  server.send(event(12, "conv", { ...DIRECT, conv: "long", with: "carol", last: [message(9, "carol", "i")] }), event(13, "clear", { conv: "long", upto: 8 }));
  assert.deepEqual(server.commands.map(({ t }) => t), ["clear"]);
  await client.loadConversation("long");
  const sent = server.commands.length;
  assert.deepEqual([await client.loadOlder("long"), server.commands.slice(sent)], [false, []]);
});

test("pins and single messages are fetched on request", async (t) => {
  const { client, server } = await scripted(t);
  const msgs = [message(1, "bob", "one"), message(2, "bob", undefined, { deleted: true, hidden: true })];
  server.respond = ({ t, before }) => (t === "pins" ? { t, conv: BOB, pins: [1] } : { t: "page", msgs: msgs.slice(0, Number(before) - 1).slice(-1) });
  assert.deepEqual([await client.pins("user:bob"), client.pinned("user:bob"), await client.pins("user:nobody")], [[1], [1], []]);
  const loaded = await Promise.all([1, 2, 3].map((cseq) => client.loadMessage(BOB, cseq)));
  assert.deepEqual(loaded.map((one) => one?.body ?? one), ["one", undefined, undefined]);
});

test("the last member list is known after a restart, until the user leaves the group", async (t) => {
  const store = memoryStore();
  const first = await scripted(t, undefined, store);
  first.server.respond = () => ({ t: "members", members: [{ user: "carol", role: "member" }], next: null });
  await first.client.members(GROUP);
  await first.client.close();
  const { client, server } = await scripted(t, undefined, store);
  assert.deepEqual(client.knownMembers(GROUP), ["carol"]);
  server.send(event(11, "member", { conv: GROUP, user: "alice", op: "leave" }));
  assert.equal(client.knownMembers(GROUP), undefined);
});

test("a command above the cluster's level fails at once with the server's reason", async (t) => {
  const { client, server } = await scripted(t, new ScriptedServer([]));
  server.respond = () => LEVEL_TOO_LOW;
  const calls = [client.pin(BOB, 1, true), client.pins(BOB), client.clear(BOB, 1), client.rename(GROUP, "Crew"), client.changeRole(GROUP, "bob", "owner")];
  await Promise.all(calls.map((call) => assert.rejects(call, { code: 503, reason: "unavailable", message: LEVEL_TOO_LOW.msg })));
  assert.equal(server.commands.length, calls.length);
  assert.equal(client.messages(BOB).length, 2);
});

test("any other 503 is retried, and later changes wait for it", async (t) => {
  const { client, server } = await scripted(t);
  const refused = new Set<string>();
  server.respond = ({ t }) => {
    if (refused.has(t)) return undefined;
    refused.add(t);
    return { t: "err", code: 503, name: "unavailable", temp: true, msg: "the cell is electing a leader" };
  };
  await Promise.all([
    ...[client.rename(GROUP, "first"), client.rename(GROUP, "second"), client.pin(BOB, 1, false), client.pin(BOB, 2, false)],
    ...[client.changeRole(GROUP, "carol", "admin"), client.changeRole(GROUP, "bob", "owner")],
  ]);
  const sent = (kind: string, field: string) => server.commands.filter(({ t }) => t === kind).map((command) => command[field]);
  assert.deepEqual(sent("rename", "name"), ["first", "first", "second"]);
  assert.equal(new Set(sent("rename", "mid")).size, 2, "a retry keeps its mid");
  assert.deepEqual(sent("pin", "cseq"), [1, 1, 2]);
  assert.deepEqual(sent("role", "role"), ["admin", "admin", "owner"]);
});
