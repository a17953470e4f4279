/** The client over all transports of a real server, and through proxies that are in the way of some. */
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ChatClient, type ClientOptions, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { address, locate, name, skip, token } from "./cluster.ts";
import { proxyTo } from "./proxy.ts";
import { until } from "./until.ts";

const MESSAGES = 40;
let server = "";
before(async () => void (skip || (server = await address())));

/** Closed when the test ends, however it does. */
async function opened(t: TestContext, user: string, more: Partial<ClientOptions> = {}): Promise<ChatClient> {
  const chat = await openClient({ token: () => token(user), urls: [`http://${server}`], store: memoryStore(), ...more });
  t.after(() => chat.close());
  await until(chat, `${user} is connected`, () => chat.connection.state === "live");
  return chat;
}

async function write(chat: ChatClient, to: string, from = 0): Promise<void> {
  for (let at = from; at < from + MESSAGES; at++) {
    await chat.send(`user:${to}`, `${at}`);
    await sleep(20);
  }
}

/** Everything that both wrote is there once, in one order, which is each one's own. */
async function assertComplete(chat: ChatClient, users: readonly [string, string], count = MESSAGES): Promise<void> {
  const messages = () => chat.messages(`user:${users.find((user) => user !== chat.user)}`);
  await until(chat, "all are there", () => messages().filter((message) => message.cseq).length >= 2 * count);
  assert.deepEqual(messages().map((message) => message.cseq), Array.from({ length: 2 * count }, (_, at) => at + 1));
  const numbers = Array.from({ length: count }, (_, at) => `${at}`);
  for (const user of users) assert.deepEqual(messages().filter(({ from }) => from === user).map(({ body }) => body), numbers);
}

for (const transport of ["stream", "poll"] as const) {
  test(`a ${transport} loses, doubles and reorders nothing when its replica is killed`, { skip }, async (t) => {
    const users = [name("alice"), name("bob")] as const;
    const { leader, replicas } = (await locate(users[0])).home;
    const { client, pid } = replicas.find((replica) => replica.name === leader)!;
    const [a, b] = await Promise.all([opened(t, users[0], { transport, urls: [`http://${client}`] }), opened(t, users[1])]);
    let breaks = 0;
    a.listen(({ kind }) => void (kind === "connection" && a.connection.state === "waiting" && breaks++));
    const writing = Promise.all([write(a, users[1]), write(b, users[0])]);
    await until(a, "they are talking", () => a.messages(`user:${users[1]}`).length > MESSAGES / 2);
    process.kill(pid, "SIGKILL");
    await writing;
    await Promise.all([assertComplete(a, users), assertComplete(b, users)]);
    assert.ok(breaks > 0);
    b.markRead(`user:${users[0]}`, 2 * MESSAGES);
    await until(a, "it is read", () => a.messages(`user:${users[1]}`).every(({ from, state }) => from !== a.user || state === "read"));
  });
}

test("who is there and who types is told over a stream", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([opened(t, alice, { transport: "stream" }), opened(t, bob, { transport: "stream" })]);
  const carol = name("carol");
  a.watch([bob, carol]);
  await until(a, "bob is there", () => a.presence(bob)?.online === true);
  await opened(t, carol);
  await until(a, "carol comes", () => a.presence(carol)?.online === true);
  await b.send(`user:${alice}`, "hello");
  await until(a, "it is here", () => a.messages(`user:${bob}`).length === 1);
  await until(b, "bob knows the conversation", () => !!b.conversation(`user:${alice}`)?.head);
  b.typing(`user:${alice}`);
  await until(a, "bob types", () => a.whoTypes(`user:${bob}`).includes(bob));
});

test("a device that changes its transport goes on where it was", { skip }, async (t) => {
  const users = [name("alice"), name("bob")] as const;
  const store = memoryStore();
  const b = await opened(t, users[1]);
  await b.send(`user:${users[0]}`, "first");
  let count = 1;
  for (const transport of ["stream", "poll", "websocket", "poll", "stream"] as const) {
    const a = await opened(t, users[0], { transport, store });
    const bodies = () => a.messages(`user:${users[1]}`).map(({ body }) => body);
    await until(a, "what came meanwhile is here", () => bodies().length === count);
    await a.send(`user:${users[1]}`, transport);
    await until(a, "it is sent", () => a.messages(`user:${users[1]}`).at(-1)?.cseq === count + 1);
    await a.close();
    await b.send(`user:${users[0]}`, `after ${transport}`);
    count += 2;
  }
  const expected = ["first", ...["stream", "poll", "websocket", "poll", "stream"].flatMap((transport) => [transport, `after ${transport}`])];
  await until(b, "all is there", () => b.messages(`user:${users[0]}`).length === count);
  assert.deepEqual(b.messages(`user:${users[0]}`).map(({ body }) => body), expected);
});

test("somebody else's token does not go on with this user's chats by polls", { skip }, async (t) => {
  const [alice, mallory] = [name("alice"), name("mallory")];
  const store = memoryStore();
  await (await opened(t, alice, { store })).close();
  const chat = await openClient({ token: () => token(mallory), urls: [`http://${server}`], store, transport: "poll" });
  t.after(() => chat.close());
  await until(chat, "it is refused", () => chat.connection.state === "stopped");
  assert.equal(chat.user, alice);
});

for (const [what, hindrance, path] of [
  ["refuses WebSockets", "no upgrades", "/v1/sse"],
  ["holds back what is not complete", "whole answers only", "/v1/poll"],
] as const) {
  test(`behind a proxy that ${what} people chat over ${path}`, { skip }, async (t) => {
    const users = [name("alice"), name("bob")] as const;
    const proxy = await proxyTo(server, hindrance);
    t.after(() => proxy.end());
    const [a, b] = await Promise.all([opened(t, users[0], { urls: [`http://${proxy.address}`] }), opened(t, users[1])]);
    await Promise.all([write(a, users[1]), write(b, users[0])]);
    await Promise.all([assertComplete(a, users), assertComplete(b, users)]);
    assert.ok(proxy.asked.includes("/v1/ws") && proxy.asked.includes(path));
    assert.equal(proxy.upgraded, 0);
  });
}

test("once WebSockets come through, a client goes back to them by itself", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const proxy = await proxyTo(server, "no upgrades");
  t.after(() => proxy.end());
  const a = await opened(t, alice, { urls: [`http://${proxy.address}`] });
  proxy.hindrance = "none";
  proxy.cut();
  await until(a, "a WebSocket is open", () => proxy.upgraded > 1);
  await until(a, "it is live", () => a.connection.state === "live");
  await a.send(`user:${bob}`, "hello");
  await until(a, "it is sent", () => a.messages(`user:${bob}`)[0]?.cseq === 1);
});
