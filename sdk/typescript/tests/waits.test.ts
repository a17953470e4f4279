/** A program can wait for the connection and for its messages. Each wait succeeds, or fails in time with the cause. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type ChatClient, type ClientOptions, openClient, type TokenProvider } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { Bench, BOB, told, welcome } from "./bench.ts";
import { ScriptedServer } from "./scripted.ts";
import { until } from "./until.ts";

const STORED = { t: "ok", conv: BOB, cseq: 3, ts: 7 };
const DENIED = { t: "err", code: 403, name: "denied", temp: false, msg: "not a member" };
const QUOTA = { t: "err", code: 429, name: "slow_down", temp: true, retry_ms: 3_600_000, msg: "the daily quota is used up" };
const SHORT = { timeoutMs: 300 };

function answering(response: object): ScriptedServer {
  const server = new ScriptedServer();
  server.respond = ({ t }) => (t === "send" ? response : undefined);
  return server;
}

async function opened(t: TestContext, server: ScriptedServer, options: Partial<ClientOptions> = {}): Promise<ChatClient> {
  const chat = await openClient({ token: "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket, ...options });
  // Some tests end with unsent messages on purpose.
  t.after(() => chat.close({ timeoutMs: 0 }).catch(() => {}));
  return chat;
}

const BAD_PROVIDERS: Record<string, () => unknown> = {
  "returned undefined": async () => undefined,
  "returned null": () => null,
  "returned an empty string": async () => "",
  "returned a value of type object": async () => ({ token: "jwt" }),
  "returned a value of type number": () => 1,
  "not signed in": () => {
    throw new Error("not signed in");
  },
  "backend is down": () => Promise.reject("backend is down"),
};

for (const [cause, provide] of Object.entries(BAD_PROVIDERS)) {
  test(`a failing token provider is called with pauses, and the cause is reported: ${cause}`, async (t) => {
    const provider = t.mock.fn(provide);
    const start = performance.now();
    const chat = await opened(t, new ScriptedServer(), { token: provider as TokenProvider });
    await assert.rejects(chat.ready(SHORT), new RegExp(`failed to get a token: .*${cause}$`));
    assert.ok(provider.mock.callCount() <= 1 + (performance.now() - start) / 100, `${provider.mock.callCount()} calls`);
    await until(chat, "it reports the cause", () => chat.connection.state === "waiting" && chat.connection.why.endsWith(cause));
    provider.mock.mockImplementation(() => "jwt");
    await chat.ready();
  });
}

test("neither an immediate goaway nor a wake-up starts attempts without a pause", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "goaway", after_ms: 0 });
  bench.state.session.wake();
  bench.pass(99);
  assert.equal(bench.connects.length, 1);
  bench.pass(1);
  assert.equal(bench.connects.length, 2);
});

test("a token option that can never work is refused at once", async (t) => {
  for (const token of [undefined, "", " ", 7]) {
    await assert.rejects(opened(t, new ScriptedServer(), { token: token as string }), /token must be a non-empty string or a function/);
  }
});

test("a string token outlasts the resume token, and stops the client once it has expired itself", () => {
  const bench = new Bench(new Map(), 0, { isTokenFixed: true });
  const { session } = bench.state;
  bench.live();
  session.closed(4201);
  bench.hello();
  bench.say(welcome({ resumed: true }), { t: "live", u: 10 });
  assert.equal(session.connection.state, "live");
  session.closed(4201);
  bench.hello();
  session.closed(4201);
  assert.deepEqual(session.connection, { state: "stopped", why: "token", message: "the token has expired" });
});

test("open, send and close delivers the message", async (t) => {
  const server = answering(STORED);
  const chat = await opened(t, server);
  await chat.send("user:bob", "Hello");
  await chat.close();
  assert.deepEqual(server.commands.map(({ body }) => body), ["Hello"]);
  await assert.rejects(chat.send("user:bob", "late"), /the chat was closed/);
  await assert.rejects(chat.ready(), /the chat was closed/);
});

test("close rejects with the cause when it loses a message, and closes all the same", async (t) => {
  const cases: [ScriptedServer, Partial<ClientOptions>, object][] = [
    [answering(STORED), { token: () => undefined }, { message: /has not confirmed 1 message: failed to get a token/ }],
    [answering(DENIED), {}, { message: "not a member", code: 403, temporary: false }],
    [answering(QUOTA), {}, { message: /the daily quota is used up/, code: 429, temporary: true }],
  ];
  for (const [server, options, error] of cases) {
    const chat = await opened(t, server, options);
    await chat.send("user:bob", "Hello");
    await assert.rejects(chat.close(SHORT), error);
    assert.equal(chat.connection.state, "stopped");
    await chat.close();
  }
});

test("close only warns about messages that stay in the application's store", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const store = memoryStore();
  const offline = await opened(t, new ScriptedServer(), { store, token: () => undefined });
  await offline.send("user:bob", "Hello");
  await offline.close(SHORT);
  assert.match(warn.mock.calls[0]?.arguments[0], /left in the stored outbox.*failed to get a token/);
  const server = answering(STORED);
  await (await opened(t, server, { store })).flush();
  assert.deepEqual(server.commands.map(({ body }) => body), ["Hello"]);
});

test("sendAndWait resolves with the stored message, whether the response or the event comes first", async (t) => {
  const server = answering(STORED);
  const chat = await opened(t, server);
  const first = await chat.sendAndWait("user:bob", "Hello", { re: 1 });
  assert.deepEqual([first.conv, first.cseq, first.ts, first.state, first.body, first.re], [BOB, 3, 7, "sent", "Hello", 1]);
  server.respond = ({ mid }) => {
    server.send(told(11, 3, "alice", "Hello", { mid: first.mid }), told(12, 4, "alice", "Again", { mid }));
    return { ...STORED, cseq: 4 };
  };
  assert.equal((await chat.sendAndWait("user:bob", "Again")).cseq, 4);
});

test("sendAndWait discards a refused message, and keeps one that timed out", async (t) => {
  const server = answering(DENIED);
  const chat = await opened(t, server);
  const outbox = () => chat.messages("user:bob").flatMap(({ cseq, body, state }) => (cseq ? [] : [`${body} ${state}`]));
  await assert.rejects(chat.sendAndWait("user:bob", "refused"), { code: 403, reason: "denied" });
  await assert.rejects(chat.sendAndWait("user:bob", "invalid", { timeoutMs: Number.NaN }), RangeError);
  server.respond = () => QUOTA;
  await assert.rejects(chat.sendAndWait("user:bob", "delayed", SHORT), { code: 429, temporary: true });
  assert.deepEqual(outbox(), ["delayed sending"]);
});

test("flush reports a failed message once, even if it failed before the call", async (t) => {
  const chat = await opened(t, answering(DENIED));
  await chat.send("user:bob", "during");
  await assert.rejects(chat.flush(), /not a member/);
  await chat.flush();
  await chat.send("user:bob", "before");
  await until(chat, "it has failed", () => chat.messages("user:bob").at(-1)?.state === "failed");
  await assert.rejects(chat.flush(), /not a member/);
  await chat.flush();
});

test("waits without a time limit end when the client stops", async (t) => {
  const chat = await opened(t, new ScriptedServer(), { token: () => undefined });
  const forever = { timeoutMs: Infinity };
  const waits = [chat.ready(forever), chat.sendAndWait("user:bob", "Hello", forever), chat.flush(forever)];
  const rejections = waits.map((wait) => assert.rejects(wait, /the chat was closed/));
  await sleep(0);
  await assert.rejects(chat.close({ timeoutMs: 0 }));
  await Promise.all(rejections);
});
