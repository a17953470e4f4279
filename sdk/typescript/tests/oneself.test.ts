/** What ends by itself, and what this user has decided for themselves. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { takeOlder } from "../client/pages.ts";
import { Bench, BOB, event, message, START, told, welcome } from "./bench.ts";

const MINUTE = 60_000;

test("a message ends at its time, in the store, too, and no event says so", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "stays")]);
  bench.say(told(11, 2, "bob", "secret", { exp: START + MINUTE }));
  bench.save();
  assert.deepEqual(bench.shown(), ["1 stays sent", "2 secret sent"]);
  assert.equal(bench.state.view.conversation(BOB)?.unread, 1);
  assert.ok(bench.state.session.deadline <= MINUTE);
  bench.pass(MINUTE);
  assert.deepEqual(bench.shown(), ["1 stays sent"]);
  assert.equal(bench.state.view.conversation(BOB)?.unread, 0);
  bench.save();
  assert.doesNotMatch(JSON.stringify([...bench.disk]), /secret/);
});

test("a clock that is wrong makes no message end early", () => {
  const bench = new Bench();
  bench.hello();
  const ahead = 10 * MINUTE;
  bench.say(welcome({ resumed: false, now: START - ahead }), { t: "snap", at: 10, convs: [], next: null }, { t: "live", u: 10 });
  bench.say({ t: "ev", u: 11, k: "conv", conv: BOB, kind: "direct", with: "bob", head: 0, read: 0 });
  bench.say(told(12, 1, "bob", "secret", { exp: START - ahead + MINUTE }));
  bench.pass(MINUTE - 1000);
  assert.deepEqual(bench.shown(), ["1 secret sent"]);
  bench.pass(1000);
  assert.deepEqual(bench.shown(), []);
});

test("a poll that resumes after a restart still knows the server's time and its key for pushes", () => {
  const bench = new Bench();
  bench.hello();
  bench.say(welcome({ resumed: false, now: START - MINUTE, vapid: "key" }), { t: "snap", at: 10, convs: [], next: null }, { t: "live", u: 10 });
  bench.save();
  const later = new Bench(bench.disk);
  later.hello();
  later.say(welcome({ resumed: true, now: undefined }));
  assert.deepEqual([later.state.archive.ahead, later.state.session.pushKey], [MINUTE + bench.clock.time, "key"]);
});

test("what ended while the chat was closed is not shown when it opens", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "secret", { exp: START + MINUTE })]);
  const later = new Bench(bench.disk, 2 * MINUTE);
  later.step();
  assert.deepEqual(later.shown(), []);
  later.save();
  assert.doesNotMatch(JSON.stringify([...later.disk]), /secret/);
});

test("neither an edit nor an old page brings back what has ended", () => {
  const bench = new Bench();
  const secret = message(1, "bob", "secret", { exp: START + MINUTE });
  bench.live([secret, message(2, "bob", "stays")]);
  bench.pass(MINUTE);
  bench.say(event(11, "edit", { cseq: 1, rev: 1, body: "edited", ts: 1 }), { ...event(12, "msg", secret) });
  assert.deepEqual(bench.shown(), ["2 stays sent"]);
});

test("a message that was hidden before its page came is not shown", () => {
  const bench = new Bench();
  bench.live([message(5, "bob", "e"), message(6, "alice", "f")]);
  bench.say(event(11, "hide", { cseq: 6 }), event(12, "hide", { cseq: 4 }));
  const page = [message(3, "bob", undefined, { deleted: true, hidden: true }), message(4, "bob", "d")];
  takeOlder(bench.state, BOB, { t: "page", id: 1, msgs: page }, 5);
  bench.step();
  assert.deepEqual(bench.shown(), ["5 e sent"]);
  assert.equal(bench.state.view.conversation(BOB)?.last?.cseq, 5);
});

test("a conversation shows its timer and what this user has set for it", () => {
  const bench = new Bench();
  bench.blocked = ["bob"];
  bench.hello();
  const conv = { conv: BOB, kind: "direct", with: "bob", head: 0, read: 0, ttl_ms: MINUTE, blocked: true, mute_until: 5, archived: true };
  bench.say(welcome({ resumed: false, vapid: "key" }), { t: "snap", at: 10, convs: [conv], next: null }, { t: "live", u: 10 });
  const shown = () => {
    const { timer, blocked, mutedUntil, archived } = bench.state.view.conversation(BOB)!;
    return { timer, blocked, mutedUntil, archived };
  };
  assert.equal(bench.state.session.pushKey, "key");
  assert.deepEqual(shown(), { timer: { ms: MINUTE }, blocked: true, mutedUntil: 5, archived: true });
  bench.say(
    event(11, "timer", { ttl_ms: 0, by: "bob", ts: 7 }),
    event(12, "set", { mute_until: 0, archived: false }),
    { t: "ev", u: 13, k: "block", user: "bob", on: false },
  );
  assert.deepEqual(shown(), { timer: { ms: 0, by: "bob", ts: 7 }, blocked: false, mutedUntil: 0, archived: false });
});

test("somebody is blocked before anybody has written, and after a restart", () => {
  const bench = new Bench();
  bench.live();
  const isBlocked = (user: string, { state } = bench) => state.view.conversation(`user:${user}`)?.blocked;
  bench.say({ t: "ev", u: 11, k: "block", user: "a/b", on: true }, { t: "ev", u: 12, k: "block", user: "carol", on: true });
  bench.say({ t: "ev", u: 13, k: "block", user: "carol", on: false });
  assert.deepEqual([isBlocked("a/b"), isBlocked("carol")], [true, false]);
  bench.save();
  assert.deepEqual([isBlocked("a/b", new Bench(bench.disk)), isBlocked("carol", new Bench(bench.disk))], [true, false]);
  bench.say(event(14, "conv", { conv: "new", kind: "direct", with: "a/b", head: 0, read: 0, blocked: true }));
  assert.deepEqual([bench.state.view.conversation("new")?.blocked, isBlocked("a/b")], [true, true]);
});

test("every change of a timer is known, also after a restart", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "hello")]);
  bench.say(event(11, "timer", { ttl_ms: MINUTE, by: "bob", ts: 7 }), event(12, "timer", { ttl_ms: 0, by: "alice", ts: 8 }));
  const timers = [{ ms: MINUTE, by: "bob", ts: 7 }, { ms: 0, by: "alice", ts: 8 }];
  assert.deepEqual(bench.state.view.conversation(BOB)?.timers, timers);
  bench.save();
  assert.deepEqual(new Bench(bench.disk).state.view.conversation(BOB)?.timers, timers);
});

test("who sees when one is online is known from a snapshot, from events, and after a restart", () => {
  const bench = new Bench();
  bench.hello();
  bench.say(welcome({ resumed: false }), { t: "snap", at: 10, convs: [], next: null, show: "contacts" }, { t: "live", u: 10 });
  assert.equal(bench.state.archive.own.get("show"), "contacts");
  bench.say({ t: "ev", u: 11, k: "show", presence: "nobody" });
  bench.save();
  assert.equal(new Bench(bench.disk).state.archive.own.get("show"), "nobody");
  bench.state.session.closed(4301);
  bench.hello();
  bench.say(welcome({ resumed: false }), { t: "snap", at: 20, convs: [], next: null });
  assert.equal(bench.state.archive.own.get("show"), undefined, "everybody");
});
