/** Uploads, downloads and messages with files, against a scripted session and an HTTP server on loopback. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { bodyFiles, type ChatClient, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { BOB, told } from "./bench.ts";
import { ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

const PATH = "/v1/files/f1?sig=a%2Bb";
const STORED = JSON.stringify({ file: "f1", size: 1, type: "image/png", sha256: "ab" });

/** The gateway is behind the path prefix `/chat/`. */
async function gateway(t: TestContext, listener: RequestListener): Promise<{ client: ChatClient; server: ScriptedServer; base: string }> {
  const http = createServer(listener).listen(0, "127.0.0.1");
  await once(http, "listening");
  t.after(() => http.close().closeAllConnections());
  const base = `http://127.0.0.1:${(http.address() as AddressInfo).port}/chat`;
  const server = new ScriptedServer(["files", "views"]);
  const file = { file: "f1", url: PATH, exp: Date.now() + 300_000 };
  server.respond = ({ t }) => (t === "upload" ? { t, conv: BOB, ...file } : { t: "file", name: "a.png", size: 3, type: "image/png", ...file });
  const client = await openClient({ token: "jwt", urls: [`${base}/`], transport: "websocket", webSocket: server.webSocket });
  t.after(() => client.close());
  return { client, server, base };
}

test("an upload sends the bytes with their length, reports progress and repairs the name", async (t) => {
  const data = Buffer.from(Array.from({ length: 600_000 }, (_, at) => at % 251));
  const received: unknown[] = [];
  const { client, server } = await gateway(t, async (request, response) => {
    received.push(request.method, request.url, request.headers["content-length"], data.equals(await buffer(request)));
    response.end(STORED);
  });
  const progress: number[] = [];
  const file = await client.upload("user:carol", data, { name: `a/b\n${"é".repeat(200)}.pdf`, onProgress: ({ sent }) => progress.push(sent) });
  const name = `a_b_${"é".repeat(123)}.pdf`;
  assert.deepEqual(file, { id: "f1", conv: BOB, name, size: 600_000, type: "image/png", sha256: "ab" });
  assert.deepEqual(received, ["PUT", `/chat${PATH}`, "600000", true]);
  assert.deepEqual([server.commands[0]?.to, server.commands[0]?.name], [{ user: "carol" }, name]);
  assert.deepEqual(progress, [0, 262_144, 524_288, 600_000]);
});

test("a lost connection and a 503 are retried with the same reservation, and a refusal is not", async (t) => {
  let requests = 0;
  const { client, server } = await gateway(t, async (request, response) => {
    await buffer(request);
    if (++requests === 1) response.destroy();
    else if (requests === 2) response.writeHead(503).end("<h1>proxy</h1>");
    else if (requests === 3) response.end(STORED);
    else response.writeHead(409).end(JSON.stringify({ name: "conflict", detail: "other bytes", temp: false }));
  });
  await client.upload(BOB, new Blob(["x"]));
  assert.deepEqual([requests, server.commands.length], [3, 1]);
  await assert.rejects(client.upload(BOB, new Blob(["x"])), { code: 409, reason: "conflict", message: "other bytes", temporary: false });
  await client.download(BOB, "f1");
  assert.deepEqual([requests, released(server)], [4, ["f1"]]);
});

test("aborting an upload, or closing the client, ends the request", async (t) => {
  const controller = new AbortController();
  let interrupt: () => unknown = () => controller.abort();
  const closed: Promise<unknown>[] = [];
  const { client, server } = await gateway(t, (request, response) => {
    closed.push(once(response, "close"));
    request.resume();
    interrupt();
  });
  const upload = (signal?: AbortSignal) => client.upload(BOB, new Uint8Array(10), { signal });
  await assert.rejects(upload(controller.signal), { name: "AbortError" });
  await assert.rejects(upload(controller.signal), { name: "AbortError" });
  assert.equal(server.commands.filter(({ t }) => t === "upload").length, 1, "an aborted signal reserves nothing");
  interrupt = () => client.close();
  await assert.rejects(upload(), /the client has stopped/);
  assert.equal((await Promise.all(closed)).length, 2);
});

/** Numbers the reservations, and stores every message. */
function released(server: ScriptedServer): string[] {
  return server.commands.flatMap(({ t, file }) => (t === "release" ? [file] : []));
}

function accepting(server: ScriptedServer): void {
  server.respond = ({ t }) => {
    const count = server.commands.filter((command) => command.t === t).length;
    return t === "upload" ? { t, conv: BOB, file: `f${count}`, url: `/v1/files/f${count}` } : { t: "ok", conv: BOB, cseq: 2 + count, ts: 1 };
  };
}

test("a message with files outlasts a restart with their bytes, and later text does not overtake it", async (t) => {
  const received: string[] = [];
  const { server, base } = await gateway(t, async (request, response) => {
    received.push(`${request.url} ${await buffer(request)}`);
    response.end(STORED);
  });
  accepting(server);
  t.mock.method(console, "warn", () => {});
  const options = { urls: [`${base}/`], transport: "websocket", webSocket: server.webSocket, store: memoryStore() } as const;
  const offline = await openClient({ ...options, token: () => undefined });
  const files = [{ id: new File(["photo"], "a.png"), name: "a.png", type: "claimed", thumb: new Blob(["small"]) }];
  const { body } = await offline.send("user:bob", { text: "look", files });
  await offline.send("user:bob", "later");
  await offline.close({ timeoutMs: 0 });

  const chat = await openClient({ ...options, token: "jwt" });
  t.after(() => chat.close());
  assert.equal(await chat.pendingFile(bodyFiles(body)[0]?.id ?? "")?.text(), "photo");
  const progress: unknown[] = [];
  chat.listen((update) => update.kind === "progress" && progress.push(chat.sendProgress(update.mid)));
  await chat.flush();
  assert.deepEqual(received, ["/chat/v1/files/f1 photo", "/chat/v1/files/f2 small"]);
  assert.deepEqual(progress.slice(-2), [{ sent: 10, total: 10 }, undefined]);
  const [first, second] = server.commands.filter(({ t }) => t === "send");
  assert.deepEqual([first?.body, first?.files], [{ text: "look", files: [{ id: "f1", name: "a.png", type: "image/png", thumb: "f2" }] }, ["f1", "f2"]]);
  assert.equal(second?.body, "later");
  server.send(told(11, 3, "alice", first?.body, { mid: first?.mid }));
  await chat.countUnsent();
  assert.deepEqual(await options.store.list("/0/f/"), []);
});

for (const [damage, change] of [
  ["another file's bytes", (_own: ArrayBuffer, other: ArrayBuffer) => other],
  ["a changed last byte", (own: ArrayBuffer) => new Uint8Array(own).fill(0, -1).buffer],
] as const) {
  test(`a queued file that comes back from the store with ${damage} fails, and is not uploaded`, async (t) => {
    const received: string[] = [];
    const { server, base } = await gateway(t, async (request, response) => {
      received.push(String(await buffer(request)));
      response.end(STORED);
    });
    accepting(server);
    t.mock.method(console, "warn", () => {});
    const options = { urls: [`${base}/`], transport: "websocket", webSocket: server.webSocket, store: memoryStore() } as const;
    const offline = await openClient({ ...options, token: () => undefined });
    const keys: string[] = [];
    for (const text of ["for bob", "for eve"]) keys.push(`/0/f/${bodyFiles((await offline.send("user:bob", { files: [{ id: new File([text], "a.txt"), name: "a.txt" }] })).body)[0]?.id}`);
    await offline.close({ timeoutMs: 0 });
    const stored = new Map(await options.store.list("/0/f/"));
    const [own, other] = keys.map((key) => stored.get(key)) as [ArrayBuffer, ArrayBuffer];
    await options.store.write([[keys[0] ?? "", change(own, other)]]);

    const chat = await openClient({ ...options, token: "jwt" });
    t.after(() => chat.close());
    await assert.rejects(chat.flush());
    assert.deepEqual([received, chat.failed().map(({ error }) => error)], [["for eve"], ["failed to read the file a.txt: its stored copy is damaged"]]);
  });
}

test("a failed message frees its upload slots, and a retry uploads its files again", async (t) => {
  let requests = 0;
  const { client, server } = await gateway(t, async (request, response) => {
    await buffer(request);
    if (++requests === 2) response.writeHead(400).end(JSON.stringify({ name: "bad_request", detail: "too slow", temp: false }));
    else response.end(STORED);
  });
  accepting(server);
  const { mid = "" } = await client.send(BOB, { files: ["one", "two"].map((name) => ({ id: new Blob([name]), name })) });
  await assert.rejects(client.flush(), /too slow/);
  await client.retry(BOB, mid);
  await client.flush();
  assert.deepEqual([server.commands.map(({ t }) => t), requests], [["upload", "upload", "release", "release", "upload", "upload", "send"], 4]);
  assert.deepEqual(released(server), ["f1", "f2"]);
  assert.deepEqual((await client.sendAndWait(BOB, { id: new Blob(["three"]) })).body, { id: "f5" });
});

test("files that the server has dropped after a day are uploaded again", async (t) => {
  const { client, server } = await gateway(t, (request, response) => void buffer(request).then(() => response.end(STORED)));
  accepting(server);
  const [accept, tomorrow] = [server.respond, Date.now() + 25 * 60 * 60 * 1000];
  server.respond = (command) => {
    if (command.t !== "send" || command.files[0] !== "f1") return accept(command);
    t.mock.method(Date, "now", () => tomorrow);
    return { t: "err", code: 404, name: "not_found", temp: false };
  };
  assert.deepEqual((await client.sendAndWait(BOB, { id: new Blob(["x"]) })).body, { id: "f2" });
});

test("cancelling a message ends its upload, and frees its slot and its queue", async (t) => {
  const arrivals = new EventEmitter();
  const { client, server } = await gateway(t, (request, response) => arrivals.emit("request", response, request.resume()));
  accepting(server);
  const { mid = "" } = await client.send(BOB, { id: new Blob(["x"]) });
  const later = client.sendAndWait(BOB, "later");
  const [response] = await once(arrivals, "request");
  await Promise.all([once(response, "close"), client.cancel(BOB, mid), later]);
  assert.deepEqual(server.commands.map(({ t, body }) => body ?? t), ["upload", "later", "release"]);
});

test("a download is an absolute URL below the gateway's path prefix", async (t) => {
  const { client, base } = await gateway(t, (_, response) => response.end());
  await client.ready();
  const { exp, ...file } = await client.download("user:bob", "f1");
  assert.deepEqual(file, { id: "f1", name: "a.png", size: 3, type: "image/png", url: base + PATH });
  assert.ok(exp > Date.now());
});

test("invalid input is refused before anything is sent", async (t) => {
  const { client, server } = await scripted(t);
  await assert.rejects(client.upload(BOB, new Uint8Array()), { code: 400, message: /empty/ });
  await assert.rejects(client.upload(BOB, "text" as never), TypeError);
  await assert.rejects(client.send(BOB, "x", { files: Array(11).fill("f") }), { code: 413 });
  await assert.rejects(client.send(BOB, "x", { files: [{ id: "f" }] as never }), TypeError);
  await assert.rejects(client.send(BOB, { id: new Blob([]) }), { code: 400, message: /empty/ });
  await assert.rejects(client.send(BOB, Array.from({ length: 11 }, () => new Blob(["x"]))), { code: 413 });
  await assert.rejects(client.edit(BOB, 1, { id: new Blob(["x"]) }), TypeError);
  await assert.rejects(client.rename(BOB, "x".repeat(200_000)), { code: 413 });
  assert.deepEqual([server.commands, client.messages(BOB).length], [[], 2]);
});

test("a message keeps its files through a restart and a retry", async (t) => {
  const store = memoryStore();
  const first = await scripted(t, undefined, store);
  first.server.respond = () => ({ t: "err", code: 503, name: "unavailable", temp: true, retry_ms: 60_000 });
  const { mid = "" } = await first.client.send(BOB, "photo", { files: ["f1", "f2"] });
  t.mock.method(console, "warn", () => {});
  await first.client.close({ timeoutMs: 0 });

  const server = new ScriptedServer();
  server.respond = () => (server.commands.length > 1 ? { t: "ok", conv: BOB, cseq: 3, ts: 1 } : { t: "err", code: 403, name: "denied", temp: false });
  const { client } = await scripted(t, server, store);
  await until(client, "it has failed", () => client.failed().length > 0);
  await client.retry(BOB, mid);
  await client.flush();
  assert.deepEqual(server.commands.map(({ files }) => files), [["f1", "f2"], ["f1", "f2"]]);
});
