/** What happens to messages after they were sent: edits, deletes, reactions, and who has seen them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { takeOlder } from "../client/pages.ts";
import { Bench, BOB, event, message, told, welcome } from "./bench.ts";

test("delivered and read are shown on one's own messages", () => {
  const bench = new Bench();
  bench.live([message(1, "alice", "a"), message(2, "alice", "b")]);
  bench.say(event(11, "dlvd", { user: "bob", upto: 2 }));
  assert.deepEqual(bench.shown(), ["1 a delivered", "2 b delivered"]);
  bench.say(event(12, "read", { user: "bob", upto: 1 }));
  assert.deepEqual(bench.shown(), ["1 a read", "2 b delivered"]);
  bench.say(told(13, 3, "bob", "c"));
  assert.deepEqual(bench.shown(), ["1 a read", "2 b read", "3 c sent"], "who answers has read");
});

test("a snapshot says how far the other user has got", () => {
  const bench = new Bench();
  bench.hello();
  const last = [1, 2, 3].map((cseq) => message(cseq, "alice", cseq));
  const conv = { conv: BOB, kind: "direct", with: "bob", head: 3, read: 3, peer: { read: 1, dlvd: 2 }, last };
  bench.say(welcome({ resumed: false }), { t: "snap", at: 10, convs: [conv], next: null }, { t: "live", u: 10 });
  assert.deepEqual(bench.shown(), ["1 1 read", "2 2 delivered", "3 3 sent"]);
});

test("edits, deletes and reactions are applied once", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "a"), message(2, "bob", "b", { reacts: { "👍": ["alice"] } })]);
  bench.say(
    event(11, "edit", { cseq: 1, rev: 1, body: "edited", ts: 1 }),
    event(12, "react", { cseq: 1, user: "bob", key: "👍", on: true }),
    event(13, "react", { cseq: 2, user: "alice", key: "👍", on: false }),
    event(14, "edit", { cseq: 1, rev: 1, body: "stale", ts: 1 }),
  );
  const [one, two] = bench.state.view.messages(BOB);
  assert.deepEqual([one?.body, one?.rev, one?.reactions], ["edited", 1, { "👍": ["bob"] }]);
  assert.deepEqual(two?.reactions, {});
  bench.say(event(15, "del", { cseq: 1, rev: 2, ts: 1 }), event(16, "react", { cseq: 1, user: "bob", key: "x", on: true }));
  const [gone] = bench.state.view.messages(BOB);
  assert.deepEqual([gone?.deleted, gone && "body" in gone, gone?.reactions], [true, false, {}]);
});

test("no reaction and no name is special", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "a")]);
  const keys = ["-1", "constructor", "__proto__", "toString"];
  bench.say(...keys.map((key, n) => event(11 + n, "react", { cseq: 1, user: "-7", key, on: true })));
  assert.equal(bench.disconnects, 0);
  assert.deepEqual(Object.entries(bench.state.view.messages(BOB)[0]!.reactions), keys.map((key) => [key, ["-7"]]));
});

test("a page that is older than an edit does not undo it", () => {
  const bench = new Bench();
  bench.live([message(5, "bob", "e")]);
  bench.say(event(11, "edit", { cseq: 4, rev: 1, body: "edited", ts: 1 }));
  takeOlder(bench.state, BOB, { t: "page", id: 1, msgs: [message(3, "bob", "c"), message(4, "bob", "d")] }, 5);
  bench.step();
  assert.deepEqual(bench.shown(), ["3 c sent", "4 edited sent", "5 e sent"]);
});

test("after an absence only what is still unread is told as incoming", () => {
  const bench = new Bench();
  bench.live();
  bench.resume(told(11, 1, "bob", "read elsewhere"), told(12, 2, "bob", "new"), event(13, "read", { user: "alice", upto: 1 }));
  const incoming = bench.changes.flatMap((change) => (change.kind === "incoming" ? [change.message.body] : []));
  assert.deepEqual(incoming, ["new"]);
  assert.equal(bench.state.view.conversation(BOB)?.unread, 1);
});

test("the store keeps the newest messages of a conversation, the memory more", () => {
  const bench = new Bench();
  bench.live();
  for (let cseq = 1; cseq <= 250; cseq++) bench.say(told(10 + cseq, cseq, "bob", cseq));
  bench.save();
  assert.equal(bench.shown().length, 250);
  const after = new Bench(bench.disk);
  assert.equal(after.shown().length, 200);
  assert.equal(after.shown()[0], "51 51 sent");
});

test("snapshots are the same objects until something changed", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "a")]);
  const { view } = bench.state;
  const before = view.messages(BOB);
  assert.equal(view.messages("user:bob"), before);
  assert.equal(view.conversations(), view.conversations());
  bench.say(told(11, 2, "bob", "b"));
  assert.notEqual(view.messages(BOB), before);
  assert.equal(view.messages(BOB)[0], before[0]);
});

test("a reaction from when a group was small does not come back after it was taken back", () => {
  const bench = new Bench();
  bench.live();
  const said = { ...message(1, "bob", "a"), conv: "g" };
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", members: 256, head: 1, read: 1, last: [said] });
  bench.say({ t: "ev", u: 12, k: "react", conv: "g", cseq: 1, user: "bob", key: "x", on: true });
  const [pull] = bench.say({ t: "ev", u: 13, k: "head", conv: "g", cseq: 1, eseq: 5 });
  bench.say({ t: "page", id: pull!.id, conv: "g", msgs: [said], more: false, eseq: 5 });
  assert.deepEqual(bench.state.view.messages("g")[0]?.reactions, {});
});
