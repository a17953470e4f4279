/** A message that the server refuses temporarily stays in the outbox for the requested pause, and the reason is visible. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench, BOB, type Frame, told } from "./bench.ts";

const PAUSE_MS = 5000;
const DISK = { t: "err", code: 503, name: "unavailable", temp: true, retry_ms: PAUSE_MS, msg: "the disk is nearly full" };
const QUOTA = { ...DISK, code: 429, name: "slow_down", msg: "the daily quota is used up" };

const sends = (frames: Frame[]) => frames.filter(({ t }) => t === "send");

for (const refusal of [DISK, QUOTA]) {
  test(`neither another response nor a reconnect shortens the pause of a ${refusal.code}`, () => {
    const bench = new Bench();
    const { outbox } = bench.state;
    bench.live();
    const mid = bench.write("refused");
    bench.write("accepted", "user:carol");
    const [first, second] = bench.save();
    const [end, retryAt] = [bench.clock.time + PAUSE_MS, bench.clock.unix() + PAUSE_MS];
    assert.deepEqual(sends(bench.say({ ...refusal, id: first?.id }, { t: "ok", id: second?.id, conv: "other", cseq: 1, ts: 1 })), []);
    assert.deepEqual(bench.shown(), ["- refused sending"]);
    assert.deepEqual(outbox.delay(BOB), { code: refusal.code, reason: refusal.name, message: refusal.msg, retryAt });
    assert.equal(outbox.delay(BOB), outbox.delay("user:bob"));
    assert.equal(outbox.delay("user:carol") !== undefined, refusal.code === 429);

    assert.deepEqual(sends(bench.resume()), []);
    assert.equal(bench.state.session.deadline, end);
    assert.deepEqual(sends(bench.pass(end - bench.clock.time - 1)), []);
    const [again] = sends(bench.pass(1));
    assert.equal(again?.mid, mid);
    bench.say({ t: "ok", id: again?.id, conv: BOB, cseq: 1, ts: 1 });
    assert.equal(outbox.delay(BOB), undefined);
    assert.equal(bench.changes.filter(({ kind }) => kind === "delay").length, 2);
  });
}

test("the reason goes when the refused message turns out to be stored", () => {
  const bench = new Bench();
  bench.live();
  const mid = bench.write("Hello");
  bench.say({ ...DISK, id: bench.save()[0]?.id });
  bench.say(told(11, 1, "alice", "Hello", { mid }));
  assert.equal(bench.state.outbox.delay(BOB), undefined);
});
