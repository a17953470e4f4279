/** The transports without a WebSocket, and which one is used when: a test plays the server. */
import assert from "node:assert/strict";
import { beforeEach, type Mock, mock, test, type TestContext } from "node:test";
import { polls, stream } from "../client/http.ts";
import { type Channel, type Connect, transport } from "../client/transport.ts";
import type { ClientOptions } from "../client/types.ts";

const URL = "wss://chat.example/v1/ws";
const CLAIMS = Buffer.from(JSON.stringify({ sub: "zoë" })).toString("base64url");
const HELLO = { t: "hello", v: 1, dev: "d", tok: `eyJ.${CLAIMS}.x`, resume: { ep: "k1", useq: 7 } };

interface Asked {
  readonly path: string;
  readonly headers: Record<string, string>;
  readonly body: any;
  answer(body: BodyInit | object, status?: number): void;
  fail(): void;
}

/** What was asked and has no answer yet, in order. */
let asked: Asked[] = [];

beforeEach((context) => {
  asked = [];
  const fetch = (url: globalThis.URL, { headers = {}, body, signal }: RequestInit) =>
    new Promise<Response>((resolve, reject) => {
      const fail = () => reject(new TypeError("fetch failed"));
      signal!.addEventListener("abort", fail);
      asked.push({
        path: url.href.replace("https://chat.example/v1/", ""),
        headers: headers as Record<string, string>,
        body: body && JSON.parse(String(body)),
        answer: (body, status = 200) => resolve(new Response(isPlain(body) ? JSON.stringify(body) : (body as BodyInit), { status })),
        fail,
      });
    });
  (context as TestContext).mock.method(globalThis, "fetch", fetch as typeof globalThis.fetch);
  (context as TestContext).mock.timers.enable({ apis: ["setTimeout"] });
});

function isPlain(body: object | BodyInit): boolean {
  return typeof body === "object" && Object.getPrototypeOf(body) === Object.prototype;
}

/** Whatever can happen without a server or time has happened. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
}

async function next(): Promise<Asked> {
  await settled();
  assert.ok(asked.length, "nothing is asked");
  return asked.shift()!;
}

/** A client that has said hello as soon as it could. */
class Client {
  readonly heard: any[] = [];
  readonly channel: Channel;

  constructor(connect: Connect) {
    this.channel = connect(URL, {
      opened: () => this.say(HELLO),
      text: (text) => this.heard.push(...text.split("\n").map((line) => JSON.parse(line))),
      closed: (code) => this.heard.push(`closed ${code}`),
    });
  }

  say(...frames: object[]): void {
    for (const frame of frames) this.channel.send(JSON.stringify(frame));
  }

  async hears(): Promise<any[]> {
    await settled();
    return this.heard.splice(0);
  }
}

/** An answer that goes on. */
class Events {
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  readonly body = new ReadableStream<Uint8Array>({ start: (controller) => void (this.#controller = controller) });

  push(bytes: Uint8Array | string): void {
    this.#controller.enqueue(typeof bytes === "string" ? new TextEncoder().encode(bytes) : bytes);
  }
}

async function listening(): Promise<[Client, Events]> {
  const [client, events] = [new Client(stream), new Events()];
  (await next()).answer(events.body);
  return [client, events];
}

test("a stream is asked for with what the hello says", async () => {
  new Client(stream);
  const { path, headers } = await next();
  assert.deepEqual([path, headers], ["sse?dev=d", { Authorization: `Bearer ${HELLO.tok}`, "Last-Event-ID": "k1:7" }]);
});

test("a stream brings frames, however it is cut into pieces, and ends with a verdict", async () => {
  const [client, events] = await listening();
  const bytes = new TextEncoder().encode('id: k1:8\ndata: {"t":"ev","body":"zoë\u2028"}\n\ndata: {}\n\nevent: close\ndata: {"code":4105,"reason":"replaced"}\n\n');
  for (const byte of bytes) events.push(Uint8Array.of(byte));
  assert.deepEqual(await client.hears(), [{ t: "ev", body: "zoë\u2028" }, {}, "closed 4105"]);
});

test("a stream that is silent for too long is over, whatever commands are answered", async (t) => {
  const [client, events] = await listening();
  events.push("data: {}\n\n");
  await settled();
  client.say({ t: "ping", id: 1 });
  (await next()).answer({ frames: [{ t: "pong", id: 1 }] });
  await settled();
  t.mock.timers.tick(50_000);
  assert.deepEqual(await client.hears(), [{}, { t: "pong", id: 1 }, "closed undefined"]);
});

test("commands go out in their order, one request at a time, and only a ping does not wait", async () => {
  const [client] = await listening();
  client.say({ t: "send", id: 1 }, { t: "ack", u: 8 });
  const first = await next();
  assert.deepEqual([first.path, first.body], ["cmd?dev=d", { cmds: [{ t: "send", id: 1 }, { t: "ack", u: 8 }] }]);
  client.say({ t: "send", id: 2 }, {}, { t: "ping", id: 3 }, { t: "send", id: 4 });
  assert.deepEqual((await next()).body, { cmds: [{ t: "ping", id: 3 }] });
  await settled();
  assert.equal(asked.length, 0);
  first.answer({ frames: [{ t: "ok", id: 1 }] });
  assert.deepEqual((await next()).body, { cmds: [{ t: "send", id: 2 }, { t: "send", id: 4 }] });
  assert.deepEqual(await client.hears(), [{ t: "ok", id: 1 }]);
});

test("no request has more than a server takes", async () => {
  const [client] = await listening();
  const large = { t: "send", body: "é".repeat(30_000) };
  client.say(...Array.from({ length: 65 }, () => ({ t: "typing" })), large, large);
  const lengths: number[] = [];
  for (let left = 67; left > 0; left -= lengths.at(-1)!) {
    const request = await next();
    lengths.push(request.body.cmds.length);
    request.answer({ frames: [] });
  }
  assert.deepEqual(lengths, [64, 2, 1]);
});

const refusal = { t: "err", code: 401, name: "token", temp: false };
for (const [what, end, expected] of [
  ["a refused token ends like a WebSocket", (request: Asked) => request.answer(refusal, 401), [refusal, "closed 4403"]],
  ["an expired one is told from others", (request: Asked) => request.answer({ ...refusal, close: 4201 }, 401), [{ ...refusal, close: 4201 }, "closed 4201"]],
  ["a server that has no time is asked later", (request: Asked) => request.answer({ ...refusal, code: 503 }, 503), [{ ...refusal, code: 503 }, "closed 4100"]],
  ["a proxy's own answer is not the server's", (request: Asked) => request.answer("<h1>Bad gateway</h1>", 502), ["closed 4000"]],
  ["without an answer there was no connection", (request: Asked) => request.fail(), ["closed undefined"]],
] as const) {
  test(what, async () => {
    for (const connect of [stream, polls(() => "zoë")]) {
      const client = new Client(connect);
      end(await next());
      assert.deepEqual(await client.hears(), expected);
    }
  });
}

test("a channel that was closed says nothing more", async () => {
  const [client, events] = await listening();
  client.channel.close();
  events.push("data: {}\n\n");
  assert.deepEqual(await client.hears(), []);
});

test("who resumes by polls is welcome as the token's user, and acks by the next poll what is stored", async () => {
  const client = new Client(polls(() => undefined));
  const first = await next();
  assert.deepEqual([first.path, first.body], ["poll", { tok: HELLO.tok, dev: "d", resume: HELLO.resume, wait_ms: 0 }]);
  first.answer({ frames: [{ t: "ev", u: 8 }, { t: "ev", u: 9 }, { t: "live", u: 9 }] });
  const [welcome, ...frames] = await client.hears();
  assert.deepEqual([welcome.user, welcome.ep, welcome.resumed, welcome.rt, frames.length], ["zoë", "k1", true, HELLO.tok, 3]);
  client.say({ t: "ack", u: 8 });
  await settled();
  assert.equal(asked.length, 0, "the rest is not stored");
  client.say({ t: "ack", u: 9 });
  const { resume, wait_ms } = (await next()).body;
  assert.deepEqual([resume, wait_ms], [{ ep: "k1", useq: 9 }, 25_000]);
});

test("polls go on from a snapshot, and end when the cursor is refused later", async () => {
  const client = new Client(polls(() => undefined));
  const fresh = [{ t: "welcome", ep: "k2", resumed: false }, { t: "snap", at: 20 }, { t: "live", u: 20 }];
  (await next()).answer({ frames: fresh });
  assert.deepEqual(await client.hears(), fresh);
  const second = await next();
  assert.deepEqual(second.body.resume, { ep: "k2", useq: 20 });
  client.say({ t: "send", id: 1 });
  assert.equal((await next()).path, "cmd?dev=d", "a command does not wait for the poll");
  second.answer({ frames: fresh });
  assert.deepEqual(await client.hears(), ["closed 4301"]);
});

test("polls that are ended early are not repeated at once, and ask again who is there", async (t) => {
  const client = new Client(polls(() => undefined));
  (await next()).answer({ frames: [{ t: "live", u: 7 }] });
  const poll = await next();
  const watch = { t: "watch", id: 1, users: ["bob"] };
  client.say(watch);
  (await next()).answer({ frames: [{ t: "pres", id: 1, users: [] }] });
  poll.answer({ frames: [{ t: "live", u: 7 }] });
  assert.deepEqual((await next()).body, { cmds: [watch] });
  await settled();
  assert.equal(asked.length, 0);
  t.mock.timers.tick(1000);
  assert.equal((await next()).path, "poll");
});

test("polls that bring news all the time ask now and then who is there", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const client = new Client(polls(() => undefined));
  (await next()).answer({ frames: [{ t: "live", u: 7 }] });
  let poll = await next();
  client.say({ t: "watch", id: 1, users: ["bob"] });
  (await next()).answer({ frames: [] });
  const watched: number[] = [];
  for (let u = 8; u < 14; u++) {
    now += 4000;
    poll.answer({ frames: [{ t: "ev", u }, { t: "live", u }] });
    client.say({ t: "ack", u });
    await settled();
    for (const request of asked.splice(0)) {
      if (request.path === "poll") poll = request;
      else watched.push(now);
    }
  }
  assert.deepEqual(watched, [12_000, 24_000]);
  client.say({ t: "send", id: 2 });
  assert.deepEqual((await next()).body, { cmds: [{ t: "send", id: 2 }] }, "it does not wait for their answers");
  client.channel.close();
});

/** A WebSocket that does what the test says. */
class Socket {
  static all: Socket[] = [];
  onopen = () => {};
  onclose = (_: { code: number }) => {};
  onmessage = (_: { data: string }) => {};
  readonly send: Mock<(text: string) => void> = mock.fn();
  readonly close = mock.fn();

  constructor() {
    Socket.all.push(this);
  }

  static async next(): Promise<Socket> {
    await settled();
    assert.equal(Socket.all.length, 1, "one WebSocket is tried");
    return Socket.all.shift()!;
  }
}

const AUTO: ClientOptions = { token: "jwt", webSocket: Socket as unknown as typeof WebSocket };

/** Two attempts that a proxy refuses. */
async function refused(connect: Connect): Promise<void> {
  for (let attempt = 0; attempt < 2; attempt++) {
    const client = new Client(connect);
    (await Socket.next()).onclose({ code: 1006 });
    assert.deepEqual(await client.hears(), ["closed 1006"]);
  }
}

test("where no WebSocket comes through there is a stream, until one does", async (t) => {
  const connect = transport(AUTO, () => "zoë");
  await refused(connect);
  const client = new Client(connect);
  const events = new Events();
  (await next()).answer(events.body);
  events.push("data: {}\n\n");
  assert.deepEqual(await client.hears(), [{}]);
  (await Socket.next()).onclose({ code: 1006 });
  t.mock.timers.tick(50_000);
  assert.deepEqual(await client.hears(), ["closed undefined"]);

  const again = new Client(connect);
  const second = new Events();
  (await next()).answer(second.body);
  second.push("data: {}\n\n");
  const probe = await Socket.next();
  probe.onopen();
  assert.deepEqual(probe.send.mock.calls[0]?.arguments, ["{}"]);
  probe.onclose({ code: 4401 });
  assert.deepEqual(await again.hears(), [{}, { t: "goaway", after_ms: 0 }]);
  again.channel.close();
  new Client(connect);
  await Socket.next();
});

test("a stream that is held back gives way to polls", async (t) => {
  const connect = transport(AUTO, () => "zoë");
  await refused(connect);
  const client = new Client(connect);
  assert.equal((await next()).path, "sse?dev=d");
  t.mock.timers.tick(5000);
  assert.deepEqual(await client.hears(), ["closed undefined"]);
  new Client(connect);
  assert.equal((await next()).path, "poll");
});

test("a WebSocket that is silent is not tried twice", async () => {
  const connect = transport(AUTO, () => "zoë");
  new Client(connect).channel.close();
  await Socket.next();
  new Client(connect);
  assert.equal((await next()).path, "sse?dev=d");
});

test("a server that is away is not taken for a proxy's fault", async () => {
  const connect = transport(AUTO, () => "zoë");
  await refused(connect);
  new Client(connect);
  (await next()).fail();
  await settled();
  await refused(connect);
});

test("commands go with the resume token, and an ack that is not taken ends the stream", async () => {
  const client = new Client(stream);
  const welcome = new TextEncoder().encode('data: {"t":"welcome","rt":"later"}\n\n');
  (await next()).answer(new ReadableStream({ start: (body) => body.enqueue(welcome) }));
  await client.hears();
  client.say({ t: "ack", u: 9 });
  const ack = await next();
  assert.equal(ack.headers.Authorization, "Bearer later");
  ack.answer({ frames: [{ t: "err", code: 503, name: "unavailable", temp: true }] });
  assert.equal((await client.hears()).at(-1), "closed undefined");
});
