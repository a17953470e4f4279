/** The client against a real server. */
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ChatClient, type ClientOptions, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { address, name, skip, token } from "./cluster.ts";
import { until } from "./until.ts";
import { wayTo } from "./way.ts";

const MESSAGES = 100;
let server = "";
before(async () => void (skip || (server = await address())));

/** Closed when the test ends, however it does. */
async function opened(t: TestContext, user: string, more: Partial<ClientOptions> = {}): Promise<ChatClient> {
  const chat = await openClient({ token: () => token(user), urls: [`ws://${server}`], store: memoryStore(), ...more });
  t.after(() => chat.close());
  return chat;
}

test("two users chat", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice), opened(t, bob)]);
  const sent = await a.send(`user:${bob}`, "hello");
  assert.equal(sent.state, "sending");
  await until(b, "bob gets it", () => b.messages(`user:${alice}`).length === 1);
  assert.equal(b.conversations()[0]?.unread, 1);
  b.markRead(`user:${alice}`, 1);
  await until(a, "alice sees that it was read", () => a.messages(`user:${bob}`)[0]?.state === "read");
  const phone = await opened(t, alice);
  await until(phone, "another device knows it at once", () => phone.messages(`user:${bob}`)[0]?.state === "read");
  const group = await a.makeGroup("team", [bob]);
  assert.equal(a.conversation(group)?.name, "team");
});

test("cut connections lose, double and reorder nothing", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const ways = await Promise.all([wayTo(server), wayTo(server)]);
  t.after(() => ways.forEach((way) => way.end()));
  const [a, b] = await Promise.all([alice, bob].map((user, at) => opened(t, user, { urls: [`ws://${ways[at]!.address}`] })));
  // A device that connects for the first time begins with the newest messages only.
  for (const chat of [a!, b!]) await until(chat, "it is connected", () => chat.connection.state === "live");
  let cuts = 0;
  const cutter = setInterval(() => ways[cuts++ % 2]?.cut(), 150);
  t.after(() => clearInterval(cutter));
  const write = async (chat: ChatClient, to: string) => {
    for (let at = 0; at < MESSAGES; at++) {
      await chat.send(`user:${to}`, `${at}`);
      await sleep(15);
    }
  };
  await Promise.all([write(a!, bob), write(b!, alice)]);
  clearInterval(cutter);
  assert.ok(cuts > 8);
  const numbers = Array.from({ length: MESSAGES }, (_, at) => `${at}`);
  for (const [chat, other] of [[a!, bob], [b!, alice]] as const) {
    const messages = () => chat.messages(`user:${other}`);
    await until(chat, "all are there", () => messages().filter((message) => message.cseq).length >= 2 * MESSAGES);
    assert.deepEqual(messages().map((message) => message.cseq), Array.from({ length: 2 * MESSAGES }, (_, at) => at + 1));
    for (const user of [alice, bob]) {
      assert.deepEqual(messages().filter((message) => message.from === user).map((message) => message.body), numbers);
    }
  }
});

test("messages are edited, deleted and reacted to", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice), opened(t, bob)]);
  const [there, here] = [`user:${bob}`, `user:${alice}`];
  await a.send(there, "first");
  await a.send(there, "second");
  for (const [chat, conv] of [[a, there], [b, here]] as const) await until(chat, "both are there", () => chat.messages(conv)[1]?.cseq === 2);
  await a.edit(there, 1, "edited");
  await b.react(here, 1, "👍", true);
  await a.delete(there, 2);
  for (const [chat, conv] of [[a, there], [b, here]] as const) {
    const messages = () => chat.messages(conv);
    await until(chat, "everything is changed", () => !!messages()[1]?.deleted && !!messages()[0]?.reactions["👍"]);
    assert.deepEqual([messages()[0]?.body, messages()[0]?.reactions], ["edited", { "👍": [bob] }]);
  }
});

test("what a closed client left unsent is sent by the next one with its store", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const store = memoryStore();
  const offline = await opened(t, alice, { store, urls: ["ws://127.0.0.1:9"] });
  await offline.send(`user:${bob}`, "from the train");
  await offline.close();
  const online = await opened(t, alice, { store });
  await until(online, "it is sent", () => online.messages(`user:${bob}`)[0]?.cseq === 1);
  const b = await opened(t, bob);
  await until(b, "bob gets it", () => b.messages(`user:${alice}`)[0]?.body === "from the train");
});

test("who is added to a group gets nothing of what was written to it before", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice), opened(t, bob)]);
  const group = await a.makeGroup("team", []);
  await Promise.all(Array.from({ length: MESSAGES }, (_, at) => a.send(group, `${at}`)));
  await a.addMembers(group, [bob]);
  await a.send(group, "welcome");
  await until(b, "bob is welcomed", () => b.messages(group).at(-1)?.body === "welcome");
  assert.equal(b.messages(group).length, 1);
});

test("leaving a group waits for what was written to it", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice), opened(t, bob)]);
  const group = await a.makeGroup("team", [bob]);
  await until(b, "bob is in it", () => !!b.conversation(group));
  // More than a connection has under way at once.
  await Promise.all(Array.from({ length: MESSAGES }, (_, at) => a.send(group, `${at}`)));
  await a.leave(group);
  await until(b, "bob gets them all", () => b.messages(group).at(-1)?.cseq === MESSAGES);
});
