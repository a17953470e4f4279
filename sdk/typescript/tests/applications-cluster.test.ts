/** Keyed chats, rules, rooms, streams, signals and annotations against a real cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyText, type ChatClient, openClient } from "../client/index.ts";
import { address, backend, name, nameApartFrom, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";
import { proxyTo } from "./proxy.ts";
import { until } from "./until.ts";

const OPEN = { join: "open", history: "all" } as const;

function signalsOf(chat: ChatClient): unknown[] {
  const signals: unknown[] = [];
  chat.listen((update) => update.kind === "signal" && signals.push([update.from, update.data]));
  return signals;
}

test("each key gives a pair its own chat, with receipts, and a block covers all of them", { skip }, async (t) => {
  const a = name("alice");
  const b = await nameApartFrom(a, "bob");
  const [alice, bob, server] = await Promise.all([connect(t, a), connect(t, b), backend()]);
  const { conv } = await server.openDirect(a, b, { key: "bike", tags: ["buying"], data: { title: "City bike" } });
  assert.deepEqual([await alice.loadOlder(conv), alice.conversations()], [false, []]);
  await alice.sendAndWait(conv, "Is it sold?");
  await alice.sendAndWait(`user:${b}`, "Hello");
  await until(bob, "both chats", () => bob.conversations().length === 2);
  const { with: user, other, key, tags, last } = bob.conversation(conv) ?? {};
  assert.deepEqual([user, other, key, tags, last?.body], [undefined, a, "bike", ["buying"], "Is it sold?"]);
  bob.markRead(conv, 1);
  await until(alice, "the receipt", () => alice.messages(conv)[0]?.state === "read");
  await bob.block(a, true);
  assert.deepEqual(bob.conversations().map(({ blocked }) => blocked), [true, true]);
  await assert.rejects(alice.sendAndWait(conv, "Please"), { code: 403 });
});

test("slow mode keeps a message queued while other chats continue", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [alice, server] = await Promise.all([connect(t, a), backend()]);
  const { conv } = await server.createGroup({ name: "Slow", owner: b, users: [a], rules: { slow_ms: 600_000 } });
  await until(alice, "the rules", () => alice.conversation(conv)?.rules?.slow_ms === 600_000);
  await alice.sendAndWait(conv, "one");
  await alice.send(conv, "two");
  await until(alice, "the delay", () => (alice.sendDelay(conv)?.retryAt ?? 0) > Date.now() + 500_000);
  await alice.sendAndWait(`user:${b}`, "elsewhere");
  assert.equal(alice.messages(conv).at(-1)?.state, "sending");
  await server.updateConversation(conv, { rules: { slow_ms: 1000 } });
  await until(alice, "the message", () => alice.messages(conv).at(-1)?.cseq === 2);
});

test("a viewer follows a room through a lost connection, joins it, and cannot return after a removal", { skip }, async (t) => {
  const a = name("alice");
  const b = await nameApartFrom(a, "bob");
  const [bob, server, proxy] = await Promise.all([connect(t, b), backend(), proxyTo(await address(), "none")]);
  const alice = await openClient({ token: await token(a), urls: [`ws://${proxy.address}`], transport: "websocket" });
  t.after(() => alice.close().finally(() => proxy.end()));
  const { conv } = await server.createGroup({ name: "Lobby", owner: b, users: [], rules: OPEN });
  await bob.sendAndWait(conv, "before");
  const [room, signals] = [await alice.viewRoom(conv), signalsOf(alice)];
  const shows = (...bodies: unknown[]) => until(alice, bodies.join(), () => room.state.messages.map(({ body }) => bodyText(body)).join() === bodies.join());
  assert.deepEqual([room.state.name, room.state.viewers, room.state.messages[0]?.body], ["Lobby", 1, "before"]);
  await bob.sendAndWait(conv, "live");
  await shows("before", "live");
  bob.signal(conv, { applause: 1 });
  await until(alice, "the signal", () => signals.length > 0);
  assert.deepEqual([signals, alice.conversations()], [[[b, { applause: 1 }]], []]);

  proxy.hindrance = "no upgrades";
  proxy.cut();
  await Promise.all([bob.edit(conv, 1, "edited"), bob.sendAndWait(conv, "missed")]);
  proxy.hindrance = "none";
  await shows("edited", "live", "missed");
  const stream = await server.openStream({ from: b, to: { conv } });
  await stream.write("Word by");
  await shows("edited", "live", "missed", "Word by");
  await stream.finish("Word by word");
  await shows("edited", "live", "missed", "Word by word");

  await alice.join(conv);
  await until(alice, "the membership", () => alice.conversation(conv)?.role === "member");
  await alice.sendAndWait(conv, "Hello");
  await bob.removeMembers(conv, [a]);
  await until(alice, "the end of the view", () => room.state.status === "ended");
  await assert.rejects(alice.viewRoom(conv), { code: 403 });
  await assert.rejects(alice.join(conv), { code: 403 });
});

test("closing a room ends its views, and other groups and transports cannot be viewed", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [alice, server] = await Promise.all([connect(t, a), backend()]);
  const { conv } = await server.createGroup({ name: "Lobby", owner: b, users: [], rules: OPEN });
  const polling = await openClient({ token: await token(a), urls: [`http://${await address()}`], transport: "poll" });
  t.after(() => polling.close());
  await assert.rejects(polling.viewRoom(conv), { code: 400 });
  const room = await alice.viewRoom(conv);
  await server.updateConversation(conv, { rules: { join: "invited" } });
  await until(alice, "the end", () => room.state.status === "ended");
  await assert.rejects(alice.viewRoom(conv), { code: 404 });
});

test("a stream reaches a member, also one who connects in the middle, and an annotation follows it", { skip }, async (t) => {
  const a = name("alice");
  const bot = await nameApartFrom(a, "bot");
  const [alice, server] = await Promise.all([connect(t, a), backend()]);
  await alice.sendAndWait(`user:${bot}`, "Hello?");
  const answer = (chat: ChatClient) => chat.messages(`user:${bot}`)[1];
  const stream = await server.openStream({ from: bot, to: { user: a } });
  await stream.write("Grüße ");
  await until(alice, "the first piece", () => bodyText(answer(alice)?.body) === "Grüße ");
  const late = await connect(t, a);
  await late.ready();
  await stream.write("👋");
  for (const chat of [alice, late]) await until(chat, "the text so far", () => bodyText(answer(chat)?.body) === "Grüße 👋" && !!answer(chat)?.streaming);
  await stream.finish();
  await server.setMeta(stream.sent.conv, stream.sent.cseq, { translation: "Greetings" });
  await until(alice, "the annotation", () => answer(alice)?.meta !== undefined);
  const { body, streaming, meta } = answer(alice) ?? {};
  assert.deepEqual([bodyText(body), streaming, meta], ["Grüße 👋", undefined, { translation: "Greetings" }]);

  await alice.report(stream.sent.conv, stream.sent.cseq, "other", { comment: "Too friendly" });
  const comments: unknown[] = [];
  for await (const { conv, comment } of server.iterReports()) if (conv === stream.sent.conv) comments.push(comment);
  assert.deepEqual(comments, ["Too friendly"]);
});

test("a message with more than 256 reactions keeps its totals current", { skip }, async (t) => {
  const [a, ...users] = Array.from({ length: 10 }, () => name("fan")) as [string, ...string[]];
  const server = await backend();
  const { conv } = await server.createGroup({ name: "Fans", owner: a, users });
  await server.send({ from: a, to: { conv }, body: "React!" });
  for (const user of users) await Promise.all(Array.from({ length: 30 }, (_, key) => server.addReaction(conv, 1, `k${key}`, user)));
  const alice = await connect(t, a);
  await alice.loadOlder(conv);
  const total = () => alice.messages(conv)[0]?.counts?.["k0"];
  await until(alice, "the total", () => total() === 9);
  await alice.react(conv, 1, "k0", true);
  await until(alice, "her own reaction", () => total() === 10);
});
