/** Confirmed messages that a restore has lost. `sdk/conformance` has the cases that need no clock, and no view of the store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { COPIES_LEN_MAX, COPIES_SIZE_MAX } from "../client/copies.ts";
import { memoryStore } from "../client/memory.ts";
import { ABSENCE_MAX_MS, EVENT_DELAY_MAX_MS, LOST } from "../client/recovery.ts";
import { Slot } from "../client/slots.ts";
import { RESEND_AGE_MAX_MS } from "../client/writes.ts";
import { Bench, BOB, event, type Frame, START, told, welcome } from "./bench.ts";

const EMPTY = { conv: BOB, kind: "direct", with: "bob", head: 0, read: 0 };

/** A live client whose messages are confirmed, and have had their events. */
function sender(bodies: readonly string[], fields: object = {}): Bench {
  const bench = new Bench();
  bench.live();
  for (const [at, body] of bodies.entries()) {
    const mid = bench.write(body);
    const send = sends(bench.save())[0];
    bench.say({ t: "ok", id: send?.id, conv: BOB, cseq: at + 1, ts: START }, told(11 + at, at + 1, "alice", body, { mid, ...fields }));
  }
  bench.save();
  return bench;
}

function sends(frames: readonly Frame[]): Frame[] {
  return frames.filter(({ t }) => t === "send");
}

/** Answers the probes as a server without any message would. Returns the sends that follow. */
function deny(bench: Bench, frames: readonly Frame[]): Frame[] {
  const [probe] = sends(frames);
  return probe ? deny(bench, bench.say({ t: "err", id: probe.id, code: 404, name: "not_found", temp: false })) : sends(bench.save());
}

function restore(bench: Bench, awayMs = 0, ep = "k2"): Frame[] {
  bench.state.session.closed(1006);
  bench.clock.time += awayMs;
  bench.hello();
  const greeting = welcome({ resumed: false, why: "epoch", ep, now: bench.clock.unix() });
  return deny(bench, bench.say(greeting, { t: "snap", at: 0, convs: [EMPTY], next: null }, { t: "live", u: 0 }));
}

function copies(bench: Bench): unknown[] {
  return [...bench.disk].flatMap(([key, copy]) => (key.startsWith("k/") ? JSON.parse((copy as { body: string }).body) : []));
}

test("lost messages show as being sent, before those that were written meanwhile", () => {
  const bench = sender(["one", "two"]);
  bench.state.session.closed(1006);
  bench.write("three");
  bench.save();
  assert.deepEqual(restore(bench).map(({ body }) => body), ["one", "two", "three"]);
  assert.deepEqual(new Bench(bench.disk).shown(), ["- one sending", "- two sending", "- three sending"]);
});

test("after a long absence a lost message fails, stays so through a restart, and can be retried", () => {
  const before = sender(["one"]);
  assert.deepEqual(restore(before, ABSENCE_MAX_MS + 1), []);
  const bench = new Bench(before.disk);
  const [failed] = bench.state.outbox.messages();
  assert.deepEqual([bench.shown(), failed?.error], [["- one failed"], LOST]);
  bench.state.outbox.retry(failed?.mid ?? "");
  assert.deepEqual(bench.shown(), ["- one sending"]);
});

test("a snapshot or a large group's head may hide a deletion, so a lost message fails after them", () => {
  const [trimmed, large] = [sender(["one"]), sender(["one"])];
  restore(trimmed, 0, "k1");
  large.say(event(12, "head", { cseq: 1, eseq: 2 }));
  for (const bench of [trimmed, large]) assert.deepEqual([restore(bench), bench.shown()], [[], ["- one failed"]]);
});

test("a failed message has the text of its last edit, and the store keeps no deleted text", () => {
  const bench = sender(["one", "two"]);
  bench.say(event(13, "edit", { cseq: 1, rev: 1, body: "uno" }), event(14, "del", { cseq: 2, rev: 1 }));
  bench.save();
  assert.deepEqual(copies(bench), ["uno"]);
  restore(bench);
  assert.deepEqual(bench.shown(), ["- uno failed"]);
});

test("a timer removes the copy, and also the failed message", () => {
  const [kept, lost] = [sender(["one"], { exp: START + 5000 }), sender(["one"], { exp: START + 5000 })];
  restore(lost);
  assert.deepEqual(lost.shown(), ["- one failed"]);
  for (const bench of [kept, lost]) {
    bench.pass(6000);
    bench.save();
    assert.doesNotMatch(JSON.stringify([...bench.disk]), /one/);
  }
});

test("a message that was lost before its event fails without a new epoch", () => {
  const bench = sender([]);
  bench.write("one");
  bench.say({ t: "ok", id: sends(bench.save())[0]?.id, conv: BOB, cseq: 1, ts: START }, told(11, 1, "bob", "theirs"));
  bench.clock.time += EVENT_DELAY_MAX_MS;
  assert.deepEqual(deny(bench, bench.say({})), []);
  assert.deepEqual(bench.shown(), ["1 theirs sent", "- one failed"]);
});

test("a lost message goes again with the IDs of its uploaded files", () => {
  const bench = sender([]);
  const uploads = [{ local: "local:1", name: "a", size: 1, type: "image/png", reserved: { conv: BOB, file: "f1", url: "/", at: START } }];
  bench.state.outbox.add({ mid: "m", to: "user:bob", ts: START, body: JSON.stringify({ id: "local:1" }), uploads });
  bench.save();
  bench.say(told(11, 1, "alice", { id: "f1" }, { mid: "m" }));
  assert.deepEqual(restore(bench).map(({ body, files }) => [body, files]), [[{ id: "f1" }, ["f1"]]]);
});

test("the copies are limited in number, size and age", () => {
  const many = sender(Array.from({ length: COPIES_LEN_MAX + 1 }, (_, at) => `${at}`));
  assert.deepEqual([copies(many).length, copies(many)[0]], [COPIES_LEN_MAX, "1"]);
  const large = sender(Array.from({ length: 70 }, () => "x".repeat(65_534)));
  assert.equal(copies(large).length, COPIES_SIZE_MAX / 65_536);
  many.pass(RESEND_AGE_MAX_MS);
  many.save();
  assert.deepEqual(copies(many), []);
});

test("the tab that takes over from a closed one fails that tab's lost messages", async () => {
  const store = memoryStore();
  await store.write([...sender(["one"]).disk].map(([key, value]) => [`alice/1/${key}`, value]));
  const slot = await Slot.take(store, "recovery", "alice");
  const bench = sender([]);
  bench.state.outbox.restore((await slot?.takeLeftovers(0)) ?? []);
  slot?.release();
  assert.deepEqual([restore(bench), bench.shown(), await store.list("alice/1/k/")], [[], ["- one failed"], []]);
});
