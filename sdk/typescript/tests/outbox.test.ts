/** What becomes of a message that was written: it goes out in order, once, and is never lost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench, BOB, message, told, welcome } from "./bench.ts";

const REFUSED = { t: "err", code: 403, name: "denied", temp: false, msg: "not you" };
const BUSY = { t: "err", code: 503, name: "unavailable", temp: true, msg: "later" };
const DAY = 24 * 60 * 60 * 1000;

test("a message goes out only when the store has it", () => {
  const bench = new Bench();
  bench.live();
  const mid = bench.write("hello");
  assert.deepEqual(bench.step(), []);
  assert.deepEqual(bench.save(), [{ t: "send", id: 2, to: { user: "bob" }, mid, body: "hello" }]);
  assert.deepEqual(bench.shown(), ["- hello sending"]);
});

test("pipelined messages name the one before them, and only to the same conversation", () => {
  const bench = new Bench();
  bench.live();
  const [one, two] = [bench.write(1), bench.write(2)];
  bench.write("else", "user:carol");
  const three = bench.write(3);
  const frames = bench.save();
  assert.deepEqual(frames.map((frame) => frame.after), [undefined, one, undefined, two]);
  assert.equal(frames[3]?.mid, three);
});

for (const order of ["the answer first", "the event first"]) {
  test(`a confirmed message is shown once: ${order}`, () => {
    const bench = new Bench();
    bench.live();
    const mid = bench.write("hello");
    const id = bench.save()[0]?.id;
    const ok = { t: "ok", id, conv: BOB, cseq: 1, ts: 5 };
    const own = told(11, 1, "alice", "hello", { mid });
    const [first, second] = order === "the answer first" ? [ok, own] : [own, ok];
    bench.say(first);
    assert.equal(bench.shown().length, 1);
    bench.say(second);
    assert.deepEqual(bench.shown(), ["1 hello sent"]);
    bench.save();
    assert.equal([...bench.disk.keys()].filter((key) => key.startsWith("o/")).length, 0);
  });
}

test("what was not answered goes again with the same mid, in order, after live", () => {
  const bench = new Bench();
  bench.live();
  const mids = [bench.write("a"), bench.write("b")];
  bench.save();
  bench.state.session.closed(1006);
  bench.step();
  bench.hello();
  assert.deepEqual(bench.say(welcome({ resumed: true })), []);
  const again = bench.say({ t: "live", u: 10 });
  assert.deepEqual(again.map((frame) => [frame.mid, frame.after]), [[mids[0], undefined], [mids[1], mids[0]]]);
  bench.say({ t: "ok", id: again[0]!.id, conv: BOB, cseq: 1, ts: 5, dup: true });
  assert.deepEqual(bench.shown(), ["- a sent", "- b sending"]);
});

test("a repeat whose event was taken in before is answered and gone", () => {
  const bench = new Bench();
  bench.live([message(1, "alice", "x")]);
  bench.write("a");
  const id = bench.save()[0]?.id;
  bench.say({ t: "ok", id, conv: BOB, cseq: 1, ts: 5, dup: true });
  assert.deepEqual(bench.shown(), ["1 x sent"]);
});

test("the outbox outlives the process", () => {
  const before = new Bench();
  before.live();
  const mid = before.write("hello");
  before.save();
  const after = new Bench(before.disk, before.clock.time);
  assert.deepEqual(after.shown(), ["- hello sending"]);
  assert.deepEqual(after.hello().resume, { ep: "k1", useq: 10 });
  const frames = after.say(welcome({ resumed: true }), { t: "live", u: 10 });
  assert.deepEqual(frames.map((frame) => frame.mid), [mid]);
});

test("a refused message fails, and the next goes on without it", () => {
  const bench = new Bench();
  bench.live();
  bench.write("a");
  const b = bench.write("b");
  const [first, second] = bench.save();
  bench.say({ ...REFUSED, id: first!.id });
  const again = bench.say({ t: "err", id: second!.id, code: 503, name: "out_of_order", temp: true });
  assert.deepEqual(again.map((frame) => [frame.mid, frame.after]), [[b, undefined]]);
  assert.deepEqual(bench.shown(), ["- a failed", "- b sending"]);
  assert.equal(bench.state.view.messages(BOB)[0]?.error, "not you");
});

test("after a refusal for now the whole pipeline goes again in order", () => {
  const bench = new Bench();
  bench.live();
  const mids = [bench.write("a"), bench.write("b"), bench.write("c")];
  const [a, b, c] = bench.save();
  bench.say({ ...BUSY, id: a!.id });
  assert.deepEqual(bench.say({ t: "err", id: b!.id, code: 503, name: "out_of_order", temp: true }), []);
  assert.deepEqual(bench.say({ t: "err", id: c!.id, code: 503, name: "out_of_order", temp: true }), []);
  const again = bench.pass(300);
  assert.deepEqual(again.map((frame) => [frame.mid, frame.after]), [[mids[0], undefined], [mids[1], mids[0]], [mids[2], mids[1]]]);
});

test("slow_down holds everything back for as long as it says", () => {
  const bench = new Bench();
  bench.live();
  bench.write("a");
  const [a] = bench.save();
  bench.say({ t: "err", id: a!.id, code: 429, name: "slow_down", temp: true, retry_ms: 700 });
  bench.write("x", "user:carol");
  assert.deepEqual(bench.save(), []);
  assert.equal(bench.pass(600).length, 0);
  assert.equal(bench.pass(101).length, 2);
});

test("what waited for more than 30 days is not sent again by itself", () => {
  const before = new Bench();
  before.live();
  before.write("old");
  before.save();
  const after = new Bench(before.disk, before.clock.time + 31 * DAY);
  after.hello();
  assert.deepEqual(after.say(welcome({ resumed: true }), { t: "live", u: 10 }), []);
  assert.deepEqual(after.shown(), ["- old failed"]);
});

test("a confirmed message does not stay in the outbox of a group that one is out of", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", members: 300, head: 0, read: 0, last: [] });
  bench.write("bye", "g");
  const sent = bench.save().find((frame) => frame.t === "send");
  bench.say({ t: "ok", id: sent!.id, conv: "g", cseq: 1, ts: 1 });
  bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 1, eseq: 5 }, { t: "ev", u: 13, k: "member", conv: "g", user: "alice", op: "leave", by: "alice", ts: 2 });
  assert.deepEqual(bench.shown("g"), []);
});
