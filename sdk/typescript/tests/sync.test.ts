/** The mailbox: every event once, in order, never over a gap, and acked only when it is kept. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { takeOlder } from "../client/pages.ts";
import { Bench, type Frame, BOB, event, message, told, welcome } from "./bench.ts";

test("an event is acked after it was written together with the cursor", () => {
  const bench = new Bench();
  bench.live();
  bench.say(told(11, 1, "bob", "hi"));
  assert.deepEqual(bench.pass(500), []);
  assert.deepEqual(bench.save(), []);
  assert.deepEqual(bench.pass(200), [{ t: "ack", u: 11 }]);
  assert.deepEqual((bench.disk.get("s") as any).cursor, { ep: "k1", useq: 11 });
  assert.deepEqual(new Bench(bench.disk).shown(), ["1 hi sent"]);
});

test("a connection resumes from what the store has, and drops what it has seen", () => {
  const bench = new Bench();
  bench.live();
  bench.say(told(11, 1, "bob", "kept"));
  bench.save();
  bench.say(told(12, 2, "bob", "seen"));
  bench.state.session.closed(1006);
  bench.step();
  assert.deepEqual(bench.hello().resume, { ep: "k1", useq: 11 });
  bench.say(welcome({ resumed: true }), told(12, 2, "bob", "seen"), told(13, 3, "bob", "new"), { t: "live", u: 13 });
  assert.deepEqual(bench.shown(), ["1 kept sent", "2 seen sent", "3 new sent"]);
});

test("a gap ends the connection, and nothing behind it is shown", () => {
  const bench = new Bench();
  bench.live();
  bench.say(told(11, 1, "bob", "one"), told(13, 3, "bob", "three"), told(14, 4, "bob", "four"));
  assert.equal(bench.disconnects, 1);
  assert.deepEqual(bench.shown(), ["1 one sent"]);
  assert.equal(bench.state.session.connection.state, "waiting");
});

test("an event may stand for several numbers", () => {
  const bench = new Bench();
  bench.live([message(1, "alice", "x")]);
  bench.say({ ...event(14, "read", { user: "bob", upto: 1 }), n: 4 });
  assert.equal(bench.disconnects, 0);
  assert.deepEqual(bench.shown(), ["1 x read"]);
});

test("a snapshot takes the place of what was kept", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "old")]);
  const mid = bench.write("unsent");
  bench.save();
  bench.state.session.closed(4301);
  bench.step();
  assert.equal(bench.hello().resume, undefined);
  const last = [message(8, "bob", "eight"), message(9, "bob", "nine")];
  const conv = { conv: BOB, kind: "direct", with: "bob", head: 9, read: 0, unread: 9, last };
  const frames = bench.say(welcome({ resumed: false, why: "new" }), { t: "snap", at: 2000, convs: [conv], next: null }, { t: "live", u: 2000 });
  assert.deepEqual(bench.shown(), ["8 eight sent", "9 nine sent", "- unsent sending"]);
  assert.deepEqual(frames.find((frame) => frame.t === "send")?.mid, mid);
  assert.equal(bench.state.view.conversation(BOB)?.read, 1, "how far one has read is not forgotten");
});

test("after a restore everything is forgotten but what was not sent", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "lost")]);
  bench.say(event(11, "read", { user: "bob", upto: 1 }));
  bench.write("unsent");
  bench.save();
  bench.state.session.closed(1006);
  bench.step();
  bench.hello();
  bench.say(welcome({ resumed: false, why: "epoch", ep: "k2" }));
  bench.save();
  assert.deepEqual((bench.disk.get("s") as any).cursor, { ep: "k1", useq: 11 }, "the old cursor stays with the old data");
  bench.say({ t: "snap", at: 3, convs: [], next: null }, { t: "live", u: 3 });
  bench.save();
  assert.equal(bench.state.view.conversation(BOB), undefined);
  assert.deepEqual(bench.shown("user:bob"), ["- unsent sending"]);
  assert.deepEqual([...bench.disk.keys()].map((key) => key.replace(/^o\/.*/, "o/")).sort(), ["o/", "own/blocks", "s"]);
});

test("an event of an unknown conversation makes the client ask for it", () => {
  const bench = new Bench();
  bench.live();
  const conv = { conv: "other", kind: "direct", with: "carol", head: 4, read: 3, unread: 1, last: [] };
  const [ask] = bench.say({ t: "ev", u: 11, k: "msg", conv: "other", cseq: 5, from: "carol", ts: 7, body: "hey" });
  assert.equal(ask?.t, "convs");
  bench.say({ t: "convs", id: ask!.id, convs: [conv], next: null });
  assert.deepEqual(bench.shown("user:carol"), ["5 hey sent"]);
  assert.deepEqual(bench.changes.flatMap((change) => (change.kind === "incoming" ? [change.message.body] : [])), ["hey"]);
});

test("the message of a large group that the snapshot did not name is news, and once", () => {
  const bench = new Bench();
  bench.live();
  const [ask] = bench.say({ t: "ev", u: 11, k: "head", conv: "g", cseq: 5, eseq: 9 });
  const conv = { conv: "g", kind: "group", name: "all", members: 300, head: 5, read: 3, unread: 2, last: [] };
  const [pull] = bench.say({ t: "convs", id: ask!.id, convs: [conv], next: null });
  const msgs = [4, 5].map((cseq) => ({ ...message(cseq, "bob", `m${cseq}`), conv: "g" }));
  bench.say({ t: "page", id: pull!.id, conv: "g", msgs, more: false });
  // Somebody has reacted.
  const [again] = bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 5, eseq: 10 });
  bench.say({ t: "page", id: again!.id, conv: "g", msgs: msgs.slice(1), more: false, eseq: 10 });
  assert.deepEqual(bench.changes.flatMap((change) => (change.kind === "incoming" ? [change.message.body] : [])), ["m5"]);
});

test("a message that is written while a large group is first fetched is news", () => {
  const bench = new Bench();
  bench.live();
  const said = (cseq: number) => ({ ...message(cseq, "bob", `m${cseq}`), conv: "g" });
  const answer = ({ id, before = Infinity }: Frame) => ({ t: "page", id, msgs: [1, 2].filter((cseq) => cseq < before).map(said), more: false, eseq: 9 });
  const [first] = bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", members: 300, head: 1, read: 1, last: [] });
  bench.say(answer(first!));
  bench.say(answer(bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 2, eseq: 9 })[0]!));
  assert.deepEqual(bench.changes.flatMap((change) => (change.kind === "incoming" ? [change.message.body] : [])), ["m2"]);
});

test("the first head of a group that has grown large leaves what is here", () => {
  const bench = new Bench();
  bench.live();
  const said = (cseq: number) => ({ ...message(cseq, "bob", `m${cseq}`), conv: "g" });
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", members: 256, head: 2, read: 2, last: [said(1), said(2)] });
  const [pull] = bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 3, eseq: 260 });
  bench.say({ t: "page", id: pull!.id, conv: "g", msgs: [said(3)], more: false, eseq: 260 });
  assert.deepEqual([pull?.since, bench.shown("g")], [2, ["1 m1 sent", "2 m2 sent", "3 m3 sent"]]);
});

test("however many commands of the application wait, what is missing is fetched", () => {
  const bench = new Bench();
  bench.live();
  for (let count = 0; count < 1000; count++) bench.state.session.calls.add({ t: "members", conv: "g" }, () => undefined);
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", name: "all", members: 300, head: 0, read: 0, last: [] });
  bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 2, eseq: 4 });
  bench.pass(30_000);
  bench.state.session.closed(1006);
  bench.step();
  bench.hello();
  assert.deepEqual(bench.say(welcome({ resumed: true }), { t: "live", u: 12 }).map((frame) => frame.t).filter((t) => t !== "ack"), ["hist"]);
});

test("a large group tells that there is something, and the client fetches it", () => {
  const bench = new Bench();
  bench.live();
  const group = { t: "ev", u: 11, k: "conv", conv: "g", kind: "group", name: "all", members: 300, head: 0, read: 0, last: [] };
  bench.say(group);
  const said = (cseq: number) => ({ ...message(cseq, "bob", `m${cseq}`), conv: "g" });
  const [first] = bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 2, eseq: 4 });
  assert.deepEqual([first?.t, first?.since], ["hist", undefined]);
  bench.say({ t: "page", id: first!.id, conv: "g", msgs: [said(1), said(2)], more: false });
  const [second] = bench.say({ t: "ev", u: 20, n: 8, k: "head", conv: "g", cseq: 3, eseq: 6 });
  assert.equal(second?.since, 4);
  bench.say({ t: "page", id: second!.id, conv: "g", msgs: [{ ...said(1), rev: 1, body: "edited" }, said(3)], more: false, eseq: 6 });
  assert.deepEqual(bench.shown("g"), ["1 edited sent", "2 m2 sent", "3 m3 sent"]);
  assert.equal(bench.state.view.conversation("g")?.unread, 3);
});

test("groups of a cell that is down do not keep another one's messages from being fetched", () => {
  const bench = new Bench();
  bench.live();
  let u = 10;
  const news = (conv: string) => {
    bench.say({ t: "ev", u: ++u, k: "conv", conv, kind: "group", name: conv, members: 300, head: 0, read: 0, last: [] });
    return bench.say({ t: "ev", u: ++u, k: "head", conv, cseq: 2, eseq: 4 }).filter((frame) => frame.t === "hist");
  };
  // A gateway lets four wait, and refuses the others.
  for (const conv of "abcd") assert.equal(news(conv).length, 1);
  for (const conv of "efgh") bench.say({ t: "err", id: news(conv)[0]!.id, code: 503, name: "unavailable", temp: true, retry_ms: 1000 });
  assert.deepEqual(news("z").map((frame) => frame.conv), ["z"]);
});

test("groups that are always behind take turns with others", () => {
  const bench = new Bench();
  bench.live();
  let u = 10;
  const head = (conv: string, eseq: number) => bench.say({ t: "ev", u: ++u, k: "head", conv, cseq: 2, eseq });
  const [first] = [..."abcdefz"].flatMap((conv) => {
    bench.say({ t: "ev", u: ++u, k: "conv", conv, kind: "group", name: conv, members: 300, head: 0, read: 0, last: [] });
    return head(conv, 4).filter((frame) => frame.t === "hist");
  });
  head("a", 5);
  const next = bench.say({ t: "page", id: first!.id, conv: "a", msgs: [], more: false });
  assert.deepEqual(next.filter((frame) => frame.t === "hist").map((frame) => frame.conv), ["z"]);
});

test("the first message of a group that grew large in silence is shown", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", name: "all", members: 300, head: 0, read: 0, last: [] });
  const [first] = bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 0, eseq: 4 });
  bench.say({ t: "page", id: first!.id, conv: "g", msgs: [], more: false });
  const [second] = bench.say({ t: "ev", u: 13, k: "head", conv: "g", cseq: 1, eseq: 5 });
  bench.say({ t: "page", id: second!.id, conv: "g", msgs: [{ ...message(1, "bob", "hey"), conv: "g" }], more: false, eseq: 5 });
  assert.deepEqual(bench.shown("g"), ["1 hey sent"]);
});

test("an unknown conversation is found that comes while another is looked for, or before a restart", () => {
  const said = (u: number, conv: string) => ({ t: "ev", u, k: "msg", conv, cseq: 1, from: conv, ts: 7, body: "hey" });
  const page = (ask: Frame | undefined, conv: string, next: string | null) => {
    const last = [{ ...message(1, conv, "hey"), conv }];
    return { t: "convs", id: ask!.id, convs: [{ conv, kind: "direct", with: conv, head: 1, read: 0, last }], next };
  };
  const bench = new Bench();
  bench.live();
  const [first] = bench.say(said(11, "carol"));
  const [again] = bench.say(said(12, "dave"));
  bench.save();
  const later = new Bench(new Map(bench.disk));
  bench.say(page(first, "carol", null), page(again, "dave", null));
  assert.deepEqual(bench.shown("user:dave"), ["1 hey sent"]);

  later.hello();
  const [second] = later.say(page(later.say(welcome({ resumed: true }), said(13, "erin"), { t: "live", u: 13 })[0], "erin", "more"));
  later.say(page(second, "carol", null));
  assert.deepEqual(later.shown("user:carol"), ["1 hey sent"]);
});

test("a server that asks to leave is left without a wait", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "goaway", after_ms: 100, url: "ws://hint/v1/ws", why: "drain" });
  bench.pass(101);
  bench.step();
  assert.deepEqual(bench.connects, ["ws://a", "ws://hint/v1/ws"]);
});

test("a server that owes an answer and is silent is asked, and then left", () => {
  const bench = new Bench();
  bench.live();
  bench.write("hello");
  bench.save();
  assert.deepEqual(bench.pass(1001).map((frame) => frame.t), ["ping"]);
  bench.pass(3001);
  assert.equal(bench.disconnects, 1);
});

for (const [code, state] of [[4105, "replaced"], [4400, "protocol"]] as const) {
  test(`after ${code} the session is over`, () => {
    const bench = new Bench();
    bench.live();
    bench.state.session.closed(code);
    bench.step();
    assert.deepEqual((bench.state.session.connection as any).why, state);
    assert.equal(bench.pass(1e9).length, 0);
  });
}

test("a long conversation can be read back to its beginning, page by page", () => {
  const bench = new Bench();
  const length = 10_000;
  bench.live([message(length, "bob", "last")]);
  const page = 99;
  for (let first = length; first > 1; first -= page) {
    const msgs = Array.from({ length: page }, (_, at) => message(first - page + at, "bob", "x"));
    takeOlder(bench.state, BOB, { t: "page", id: 1, msgs }, first);
  }
  const messages = bench.state.view.messages(BOB);
  assert.deepEqual([messages.length, messages[0]?.cseq, messages.at(-1)?.body], [length, 1, "last"]);
});

test("a group that is behind is told how far it was read all the same", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "ev", u: 11, k: "conv", conv: "g", kind: "group", name: "all", members: 300, head: 0, read: 0, last: [] });
  const [first] = bench.say({ t: "ev", u: 12, k: "head", conv: "g", cseq: 1, eseq: 4 });
  bench.say({ t: "page", id: first!.id, conv: "g", msgs: [{ ...message(1, "bob", "hey"), conv: "g" }], more: false });
  bench.say({ t: "ev", u: 13, k: "head", conv: "g", cseq: 2, eseq: 5 });
  const { archive } = bench.state;
  archive.put({ ...archive.get("g")!, read: 1 });
  assert.deepEqual(bench.say({}).map(({ t, upto }) => [t, upto]), [["read", 1]]);
});

test("every conversation that gets its id in one step is told of", () => {
  const bench = new Bench();
  bench.live();
  const met = (u: number, user: string) => ({ t: "ev", u, k: "conv", conv: `with-${user}`, kind: "direct", with: user, head: 0, read: 0 });
  bench.say(met(11, "carol"), met(12, "dave"));
  assert.deepEqual(bench.changes.flatMap((change) => (change.kind === "named" ? [change.from] : [])).slice(-2), ["user:carol", "user:dave"]);
});

test("however many read marks are refused, other messages are fetched", () => {
  const bench = new Bench();
  bench.live();
  const { archive } = bench.state;
  let u = 10;
  const group = (conv: string, last: object[]) => bench.say({ t: "ev", u: ++u, k: "conv", conv, kind: "group", head: 1, read: 0, last });
  for (let n = 0; n < 40; n++) {
    const conv = `g${n}`;
    group(conv, [message(1, "bob", "hey", { conv })]);
    archive.put({ ...archive.get(conv)!, read: 1 });
    for (const { id } of bench.step()) bench.say({ t: "err", id, code: 503, name: "unavailable", temp: true, retry_ms: 1000 });
  }
  assert.deepEqual(group("z", []).map(({ t, conv }) => [t, conv]), [["hist", "z"]]);
});
