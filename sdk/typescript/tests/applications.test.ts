/** Keyed chats, rules, annotations, streams and signals, in the orders in which a server may deliver them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyText, openClient, type Update } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { takeOlder } from "../client/pages.ts";
import { Bench, BOB, event, message, told, welcome } from "./bench.ts";
import { GROUP, ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

const RULES = { send: "member", add: "admin", leave: true, members: "member", history: "join", join: "invited", slow_ms: 60_000 };
const TEAM = { conv: GROUP, kind: "group", name: "Team", role: "member", head: 0, read: 0 };
const SLOW_DOWN = { t: "err", code: 429, name: "slow_down", temp: true, retry_ms: 60_000 };

function listing(...convs: readonly object[]): Bench {
  const bench = new Bench();
  bench.hello();
  bench.say(welcome({ resumed: false }), { t: "snap", at: 10, convs, next: null }, { t: "live", u: 10 });
  bench.save();
  return bench;
}

function delta(at: number, text: string): object {
  return { t: "delta", conv: BOB, cseq: 1, at, text };
}

test("a keyed chat is addressed by its ID, and follows its user's block", () => {
  const bench = listing({ conv: "bike", kind: "direct", other: "bob", key: "bike", head: 0, read: 0 });
  const { view } = bench.state;
  bench.write("Is it sold?", "bike");
  assert.deepEqual(bench.save()[0]?.to, { conv: "bike" });
  assert.deepEqual(view.messages("user:bob"), []);
  assert.equal(view.conversations()[0]?.blocked, false);
  bench.say({ t: "ev", u: 11, k: "block", user: "bob", on: true });
  assert.deepEqual(view.conversations().map(({ id, with: user, other, blocked }) => [id, user, other, blocked]), [["bike", undefined, "bob", true]]);
});

for (const [what, convs, msg] of [["its rules", [{ ...TEAM, rules: RULES }], undefined], ["the refusal", [], "this conversation is in slow mode; send the message later"]] as const) {
  test(`slow mode, known from ${what}, delays only its own conversation`, () => {
    const bench = listing(...convs);
    const mid = bench.write("too early", GROUP);
    bench.say({ ...SLOW_DOWN, msg, id: bench.save()[0]?.id });
    bench.write("elsewhere");
    const [other, ...more] = bench.save();
    assert.deepEqual([other?.body, more, bench.state.outbox.delay("user:bob")], ["elsewhere", [], undefined]);
    bench.say({ t: "ok", id: other?.id, conv: BOB, cseq: 1, ts: 1 });
    const sent = (ms: number): unknown[] => {
      bench.clock.time += ms;
      // The other message has had no event, so the client probes it.
      return bench.say({}).flatMap((frame) => (frame.t === "send" && !frame.re ? [frame.mid] : []));
    };
    assert.deepEqual([sent(59_999), bench.shown(GROUP), sent(1)], [[], ["- too early sending"], [mid]]);
  });
}

test("the end of slow mode releases a waiting message at once", () => {
  const bench = listing({ ...TEAM, rules: RULES });
  const mid = bench.write("too early", GROUP);
  bench.say({ ...SLOW_DOWN, id: bench.save()[0]?.id });
  assert.deepEqual(bench.say(event(11, "state", { ...TEAM, rules: RULES, name: "Crew" })), []);
  assert.equal(bench.say(event(12, "state", TEAM))[0]?.mid, mid);
  assert.equal(bench.state.view.conversation(GROUP)?.rules, undefined);
});

test("an annotation is set, replaced and removed, and goes with an edit or a deletion", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "one", { meta: { a: 1 } })]);
  const after = (...frames: object[]): unknown => {
    bench.say(...frames);
    return bench.state.view.messages(BOB)[0]?.meta;
  };
  const meta = (u: number, meta: unknown): object => event(u, "meta", { cseq: 1, meta });
  assert.deepEqual([after(), after(meta(11, 0)), after(meta(12, null)), after(meta(13, "x"))], [{ a: 1 }, 0, undefined, "x"]);
  assert.equal(after(event(14, "edit", { cseq: 1, rev: 1, body: "two" }), told(15, 2, "bob", "next")), undefined);
  assert.equal(after(meta(16, { b: 2 }), event(17, "del", { cseq: 1, rev: 2 })), undefined);
});

test("a replayed annotation does not outlast the edit that a snapshot already has", () => {
  const bench = new Bench();
  bench.live([message(1, "bob", "edited", { rev: 1 })]);
  bench.say(event(11, "meta", { cseq: 1, meta: "of the old text" }), event(12, "edit", { cseq: 1, rev: 1, body: "edited" }));
  assert.equal("meta" in (bench.state.view.messages(BOB)[0] ?? {}), false);
});

test("an annotation reaches a page that was read before it, and later messages leave that message alone", () => {
  const bench = new Bench();
  bench.live([message(2, "bob", "two")]);
  bench.say(event(11, "edit", { cseq: 1, rev: 1, body: "new" }), event(12, "meta", { cseq: 1, meta: { a: 1 } }));
  takeOlder(bench.state, BOB, { t: "page", id: 1, msgs: [message(1, "bob", "old")] }, 2);
  const [first] = bench.state.view.messages(BOB);
  bench.say(told(13, 3, "bob", "three"));
  assert.deepEqual([first?.body, first?.meta], ["new", { a: 1 }]);
  assert.equal(bench.state.view.messages(BOB)[0], first);
});

test("deltas may precede their message, overlap and repeat, and a gap waits for the final edit", () => {
  const bench = new Bench();
  bench.live();
  bench.transients();
  const after = (...frames: object[]): unknown => {
    bench.say(...frames);
    return bench.state.view.messages(BOB)[0]?.body;
  };
  assert.deepEqual(after(delta(0, "Grü"), told(11, 1, "bob", { text: "…", model: 7 }, { streaming: true })), { text: "Grü", model: 7 });
  const texts = [delta(4, "ße 👋"), delta(0, "Grü"), delta(8, "👋 aus"), delta(3, "x"), delta(99, "gap"), delta(0, "Again")].map((frame) => bodyText(after(frame)));
  assert.deepEqual(texts, ["Grüße 👋", "Grüße 👋", "Grüße 👋 aus", "Grüße 👋 aus", "Grüße 👋 aus", "Again"]);
  bench.save();
  assert.doesNotMatch(JSON.stringify([...bench.disk]), /Again/);
  assert.equal(after(event(12, "edit", { cseq: 1, rev: 1, body: "Final" }), delta(0, "late")), "Final");
  assert.equal(bench.state.view.messages(BOB)[0]?.streaming, undefined);
  assert.equal(bench.state.view.messages(BOB)[0]?.streamed, true);
});

test("a streamed message is incoming once, with its final text", () => {
  const bench = new Bench();
  bench.live();
  bench.say(told(11, 1, "bob", "", { streaming: true }));
  bench.say(event(12, "edit", { cseq: 1, rev: 1, body: "Final" }));
  bench.pass(10);
  assert.deepEqual(bench.changes.flatMap((change) => (change.kind === "incoming" ? [change.message.body] : [])), ["Final"]);
});

test("every signal of a batch is reported, in order, also before their module has loaded", async (t) => {
  const { client, server } = await scripted(t);
  const signals: Update[] = [];
  client.listen((update) => update.kind === "signal" && signals.push(update));
  const sent = [1, 1, null].map((data) => ({ conv: GROUP, from: "bob", data }));
  server.send(...sent.map((signal) => ({ t: "signal", ...signal })));
  await until(client, "all of them", () => signals.length === 3);
  assert.deepEqual(signals, sent.map((signal) => ({ kind: "signal", ...signal })));
  assert.throws(() => client.signal(GROUP, "ü".repeat(512)), { code: 413 });
  assert.throws(() => client.signal(GROUP, undefined), TypeError);
});

test("after a reaction, the totals are the server's", async (t) => {
  const server = new ScriptedServer();
  const popular = (count: number): object => message(1, "bob", "one", { reacts: { "👍": ["bob"] }, counts: { "👍": count } });
  server.snapshot = { convs: [{ conv: BOB, kind: "direct", with: "bob", head: 1, read: 1, last: [popular(300)] }], next: null };
  server.respond = ({ t }) => (t === "hist" ? { t: "page", msgs: [popular(302)] } : undefined);
  const { client } = await scripted(t, server);
  server.send(event(11, "react", { cseq: 1, user: "alice", key: "👍", on: true }));
  await until(client, "the new total", () => client.messages(BOB)[0]?.counts?.["👍"] === 302);
  assert.deepEqual(client.messages(BOB)[0]?.reactions, { "👍": ["bob", "alice"] });
});

test("registrations carry their app and time zone, and reports their comment", async (t) => {
  const { client, server } = await scripted(t);
  const options = { app: "shop", quiet: { from: 1320, to: 420 }, tz: "Europe/Berlin" };
  await client.registerDevice({ provider: "fcm", token: "t", ...options });
  await client.registerPush({ endpoint: "https://push.invalid/" }, options);
  await client.report(BOB, 1, "spam", { comment: "Again" });
  assert.deepEqual(server.commands.map(({ id: _, mid: __, ...command }) => command), [
    { t: "push.reg", provider: "fcm", token: "t", ...options },
    { t: "push.reg", provider: "webpush", token: '{"endpoint":"https://push.invalid/"}', text: true, ...options },
    { t: "report", conv: BOB, cseq: 1, reason: "spam", comment: "Again" },
  ]);
});

test("the apps' push keys outlast a restart", async (t) => {
  const [bench, store] = [new Bench(), memoryStore()];
  bench.hello();
  bench.say(welcome({ resumed: false, vapids: { shop: "key" } }), { t: "snap", at: 10, convs: [], next: null });
  bench.save();
  await store.write([...bench.disk].map(([key, value]) => [`/0/${key}`, value]));
  const chat = await openClient({ token: "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: new ScriptedServer().webSocket, store });
  t.after(() => chat.close());
  assert.deepEqual(chat.pushKeys, { shop: "key" });
});
