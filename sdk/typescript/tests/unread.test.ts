/** Unread counts leave out deleted, expired and hidden messages, and the total includes conversations that are not loaded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench, BOB, event, type Frame, message, START, told, welcome } from "./bench.ts";

const MINUTE = 60_000;
/** Bob wrote 20 messages, of which the last two are loaded. Three of the others are deleted. */
const DIRECT = { conv: BOB, kind: "direct", with: "bob", head: 20, read: 0, unread: 17, last: [message(19, "bob", "a"), message(20, "bob", "b")] };
const MUTED = { conv: "muted", kind: "group", head: 1, read: 0, unread: 1, mute_until: START + MINUTE, last: [message(1, "bob", "c")] };

function connected(snapshot: object, features: readonly string[] = []): Bench {
  const bench = new Bench();
  bench.hello();
  bench.say(welcome({ resumed: false, now: bench.clock.unix(), features }), { t: "snap", at: 10, next: null, ...snapshot }, { t: "live", u: 10 });
  bench.save();
  return bench;
}

const count = (bench: Bench) => bench.state.view.conversation(BOB)?.unread;
const total = (bench: Bench) => bench.state.session.mailbox.total.value;
const recounts = (frames: Frame[]) => frames.filter(({ t }) => t === "convs");

test("a message that is deleted, hidden or expires while unread lowers the count once", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "read")]);
  bench.say(told(11, 2, "bob", "a"), told(12, 3, "bob", "b"), told(13, 4, "bob", "c", { exp: START + MINUTE }), told(14, 5, "bob", "d"));
  const changes = [event(15, "del", { cseq: 1, rev: 1 }), event(16, "del", { cseq: 2, rev: 1 }), event(17, "hide", { cseq: 2 }), event(18, "hide", { cseq: 3 })];
  const counts = changes.map((change) => {
    bench.say(change);
    return count(bench);
  });
  assert.deepEqual(counts, [4, 3, 3, 2]);
  bench.pass(MINUTE);
  assert.deepEqual([count(bench), total(bench)], [1, 1]);
});

test("the server's counts cover the messages that are not loaded, and one request follows the events that may change them", () => {
  const bench = connected({ convs: [{ ...DIRECT, mentions: 1 }] }, ["views"]);
  const counts = (bench: Bench) => [count(bench), bench.state.view.conversation(BOB)?.mentions];
  assert.deepEqual(recounts(bench.say(told(11, 21, "bob", { mentions: ["alice"] }), told(12, 22, "bob", "c"), event(13, "del", { cseq: 22, rev: 1 }))), []);
  assert.deepEqual(counts(bench), [18, 2]);
  const requests = recounts(bench.say(event(14, "del", { cseq: 5, rev: 1 }), event(15, "hide", { cseq: 6 })));
  assert.deepEqual(requests.map(({ conv }) => conv), [BOB]);
  bench.say({ t: "convs", id: requests[0]?.id, convs: [{ ...DIRECT, head: 22, unread: 16, mentions: 1 }], next: null });
  bench.save();
  assert.deepEqual([counts(bench), counts(new Bench(bench.disk))], [[16, 1], [16, 1]]);
  assert.deepEqual(recounts(bench.say(event(16, "read", { user: "alice", upto: 18 }))), []);
  assert.deepEqual(counts(bench), [3, 1]);
});

test("unread messages that are not loaded are counted again while they can expire", () => {
  const bench = connected({ convs: [{ ...DIRECT, ttl_ms: MINUTE }] }, ["views"]);
  const [request] = recounts(bench.pass(5000));
  bench.say({ t: "convs", id: request?.id, convs: [{ ...DIRECT, ttl_ms: MINUTE, unread: 0 }], next: null });
  assert.deepEqual([count(bench), recounts(bench.pass(5000))], [0, []]);
});

test("a deleted message in a snapshot is not unread, even if the server's count includes it", () => {
  const last = [message(19, "bob", "a"), message(20, "bob", undefined, { deleted: true, rev: 1 })];
  assert.equal(count(connected({ convs: [{ ...DIRECT, read: 18, unread: 2, last }] })), 1);
});

test("the total leaves out a conversation while it is muted", () => {
  const bench = connected({ convs: [DIRECT, MUTED], unread: 17 });
  assert.equal(total(bench), 17);
  bench.clock.time += MINUTE;
  assert.equal(total(bench), 18);
});

test("the total includes conversations that are not listed, and counts them once when they are", () => {
  const bench = connected({ convs: [DIRECT, MUTED], next: "more", unread: 20 });
  bench.say(told(11, 21, "bob", "new"));
  bench.save();
  assert.deepEqual([total(bench), total(new Bench(bench.disk))], [21, 21]);
  bench.state.session.mailbox.more("more", { convs: [{ conv: "old", kind: "group", head: 3, read: 0, unread: 3 }], next: null, unread: 21 });
  assert.equal(total(bench), 21);
});

test("the total is fetched again after a change in an unlisted conversation, and after a resume", () => {
  const bench = connected({ convs: [DIRECT], next: "more", unread: 20 });
  const respond = (request: Frame | undefined, unread: number) => bench.say({ t: "convs", id: request?.id, convs: [DIRECT], next: "x", unread });
  const [request] = recounts(bench.say(event(11, "read", { conv: "old", user: "alice", upto: 1 })));
  bench.changes.length = 0;
  assert.deepEqual(recounts(respond(request, 19)), []);
  assert.deepEqual([total(bench), bench.changes], [19, [{ kind: "conversations" }]]);
  respond(recounts(bench.resume())[0], 18);
  assert.equal(total(bench), 18);
});
