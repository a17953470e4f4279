/** The backend SDK against a scripted server on loopback: retries, errors, paths, iterators, files, TLS and signatures. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { ApiError, Conflict, NotFound, RateLimited, ServerClient, type ServerOptions, signToken, TransportError, Unavailable, Verifier } from "../server/index.ts";

type Reply = (response: http.ServerResponse) => void;

const HELLO = { from: "alice", to: { user: "bob" }, body: "hi" };
const lost: Reply = (response) => response.destroy();
const silent: Reply = () => {};

function reply(body: unknown, status = 200, headers = {}): Reply {
  return (response) => response.writeHead(status, headers).end(typeof body === "string" ? body : JSON.stringify(body));
}

function problem(status: number, name: string, headers = {}, fields = {}): Reply {
  return reply({ status, name, detail: "why", temp: status === 429 || status === 503, ...fields }, status, headers);
}

/** Responds with `replies` in order, and then with `{}`. */
async function scripted(t: TestContext, replies: Reply[], options: Partial<ServerOptions> = {}, pem?: string) {
  const requests: { url: string; key: unknown; headers: http.IncomingHttpHeaders; body: string; at: number }[] = [];
  const listener: http.RequestListener = async (request, response) => {
    requests.push({ url: request.url ?? "", key: request.headers["idempotency-key"], headers: request.headers, body: await text(request).catch(() => "incomplete"), at: performance.now() });
    (replies.shift() ?? reply({}))(response);
  };
  const server = pem ? https.createServer({ key: pem, cert: pem }, listener) : http.createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const url = `${pem ? "https" : "http"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { chat: new ServerClient({ key: "key", ...options, url: url + (options.url ?? "") }), requests, url };
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

test("retries send the same key and bytes, and wait as requested", async (t) => {
  const { chat, requests } = await scripted(t, [problem(503, "unavailable", { "Retry-After": "1" }), lost, reply("<html>", 502), reply({ cseq: 1 })]);
  assert.deepEqual(await chat.send(HELLO), { cseq: 1 });
  assert.equal(new Set(requests.map(({ key, body }) => `${key} ${body}`)).size, 1);
  assert.ok((requests[1]?.at ?? 0) - (requests[0]?.at ?? 0) >= 995);
  await chat.send(HELLO);
  assert.notEqual(requests[4]?.key, requests[0]?.key);
});

test("a call ends when it runs out of retries or time, or is aborted", async (t) => {
  const busy = problem(503, "unavailable");
  const { chat, requests } = await scripted(t, [busy, busy, silent, silent, problem(429, "slow_down", { "Retry-After": "50" })], { retries: 1, timeoutMs: 300 });
  const error = await chat.send(HELLO).catch((error) => error);
  assert.ok(error instanceof Unavailable);
  assert.deepEqual(requests.map(({ key }) => key), [error.idempotencyKey, error.idempotencyKey]);
  await assert.rejects(chat.getProfile("alice"), { name: "TransportError", message: /timed out/, temporary: true });
  await assert.rejects(chat.getProfile("alice", { signal: AbortSignal.timeout(200) }), { name: "TimeoutError" });
});

test("errors are typed, and not repeated without a chance", async (t) => {
  const cases = [
    [problem(409, "conflict", {}, { head: 7 }), Conflict, { reason: "conflict", temporary: false, message: "409 conflict: why" }],
    [problem(429, "slow_down", { "Retry-After": "3600" }), RateLimited, { retryAfterMs: 3_600_000, temporary: true }],
    [reply("", 307, { Location: "/elsewhere" }), ApiError, { status: 307, reason: "unknown" }],
    [reply("<html>"), TransportError, { temporary: false }],
  ] as const;
  const { chat, requests } = await scripted(t, cases.map(([reply]) => reply));
  for (const [, kind, fields] of cases) {
    const call = chat.getProfile("alice");
    await assert.rejects(call, kind);
    await assert.rejects(call, fields);
  }
  assert.equal(requests.length, cases.length);
});

test("a deletion whose response was lost succeeds", async (t) => {
  const { chat } = await scripted(t, [lost, problem(404, "not_found"), problem(404, "not_found")]);
  await chat.deleteGroup("c");
  await assert.rejects(chat.deleteGroup("c"), NotFound);
});

test("IDs survive in paths, and invalid arguments are refused before a request", async (t) => {
  const { chat, requests } = await scripted(t, [], { url: "/prefix/" });
  const encoded = { ".": "%2E", "..": "%2E%2E", "a/../b": "a%2F..%2Fb", "%2E?#+ ü": "%252E%3F%23%2B%20%C3%BC" };
  for (const user of Object.keys(encoded)) await chat.getProfile(user);
  for (const user of ["", "\ud800", undefined]) await assert.rejects(chat.ban(user as string), /an ID must be/);
  await assert.rejects(chat.send(HELLO, { idempotencyKey: "a\r\nb" }), /idempotencyKey/);
  assert.throws(() => new ServerClient({ url: "127.0.0.1:8090", key: "key" }), /url must be/);
  assert.deepEqual(requests.map(({ url }) => url), Object.values(encoded).map((id) => `/prefix/v1/users/${id}/profile`));
});

test("iterators continue after empty pages", async (t) => {
  const members = [{ members: [1], next: "x&y" }, { members: [], next: "z" }, { members: [2], next: null }];
  const history = [4, 5].map((cseq) => ({ msgs: [{ cseq }], more: cseq < 5 }));
  const events = [{ events: [], eseq: 9, more: true }, { events: [3], eseq: 10, more: false }];
  const { chat, requests } = await scripted(t, [...members, ...history, ...events].map((page) => reply(page)));
  assert.deepEqual([await all(chat.iterMembers("c")), await all(chat.iterMessages("c")), await all(chat.iterEvents("c"))], [[1, 2], [{ cseq: 4 }, { cseq: 5 }], [3]]);
  assert.deepEqual(requests.map(({ url }) => url.split(/[?&]/)[1]), ["limit=100", "cursor=x%26y", "cursor=z", "after=0", "after=4", "since=0", "since=9"]);
});

test("filters are repeated on every page", async (t) => {
  const { signal } = new AbortController();
  const cases: [string, (chat: ServerClient) => AsyncIterable<unknown>, string][] = [
    ["convs", (chat) => chat.iterConversations("u", { tag: "a&b", archived: false, signal }), "users/u/conversations?tag=a%26b&archived=false"],
    ["convs", (chat) => chat.iterFindConversations({ tag: "t" }), "conversations?tag=t"],
    ["reports", (chat) => chat.iterReports({ state: "resolved" }), "reports?state=resolved"],
    ["receipts", (chat) => chat.iterReceipts("c", 7), "conversations/c/receipts?cseq=7"],
  ];
  for (const [field, items, query] of cases) {
    const { chat, requests } = await scripted(t, [reply({ [field]: [], next: "x" }), reply({ [field]: ["last"], next: null })]);
    assert.deepEqual(await all(items(chat)), ["last"]);
    assert.deepEqual(requests.map(({ url }) => url), [`/v1/${query}&limit=100`, `/v1/${query}&cursor=x&limit=100`]);
  }
});

test("the pull loop acknowledges only what was processed", async (t) => {
  const batches = [{ events: [{ id: "1" }, { id: "2" }], ack: "first" }, {}, { events: [] }, { events: [{ id: "3" }], ack: "second" }];
  const { chat, requests } = await scripted(t, batches.map((batch) => reply(batch)));
  const requestsAtEachEvent = [];
  for await (const { id } of chat.consume("crm")) {
    requestsAtEachEvent.push(requests.length);
    if (id === "3") break;
  }
  assert.deepEqual(requestsAtEachEvent, [1, 1, 4]);
  assert.deepEqual(requests.map(({ body }) => JSON.parse(body).ack), [undefined, "first", undefined, undefined]);
});

test("an export is streamed, and fails if it breaks off", async (t) => {
  const line = '{"body":"a\u2028ü"}\n';
  let open: http.ServerResponse | undefined;
  const unfinished: Reply = (response) => {
    open = response;
    response.write(line);
  };
  const { chat } = await scripted(t, [reply(line + line), reply(`${line}{"bo`), unfinished]);
  assert.deepEqual(await all(chat.exportUser("alice")), [JSON.parse(line), JSON.parse(line)]);
  await assert.rejects(all(chat.exportUser("alice")), /in the middle of a record/);
  const records = chat.exportUser("alice");
  assert.deepEqual((await records.next()).value, JSON.parse(line));
  open?.destroy();
  await assert.rejects(records.next(), TransportError);
});

test("a private CA is trusted only when given", async (t) => {
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=test -addext subjectAltName=IP:127.0.0.1";
  const pem = execFileSync("openssl", request.split(" "), { encoding: "utf8", stdio: "pipe" });
  const { chat, url, requests } = await scripted(t, [], {}, pem);
  await assert.rejects(chat.unban("alice"), { message: /certificate is not trusted/, temporary: false });
  await new ServerClient({ url, key: "key\n", ca: pem.slice(pem.indexOf("-----BEGIN CERTIFICATE")) }).unban("alice");
  assert.equal(requests.length, 1);
});

test("a webhook is accepted with either secret, unless it is altered or stale", (t) => {
  // The `standardwebhooks` library computed this signature.
  const [secret, other, body] = [`whsec_${"c2VjcmV0".repeat(4)}`, `whsec_${"b3RoZXIh".repeat(4)}`, Buffer.from('[{"id":"ü"}]')];
  const headers = { "Webhook-Id": "id1", "webhook-timestamp": "1790000000", "webhook-signature": "v1,AAAA v1,D9wHMLlb7ZMc+xwFyl3ErkvHBmkZB0fkHwl4X9QEM6k=" };
  const now = t.mock.method(Date, "now", () => 1_790_000_200_000);
  const verifier = new Verifier(`${other}\r\n${secret}\n`);
  assert.deepEqual(verifier.events(body, headers), [{ id: "ü" }]);
  assert.deepEqual(verifier.events(body.toString(), new Headers(headers)), [{ id: "ü" }]);
  assert.throws(() => verifier.hook(body, headers), /not a before-send request/);
  assert.throws(() => new Verifier([other]).events(body, headers), /no signature/);
  assert.throws(() => verifier.events(`${body} `, headers), /no signature/);
  assert.throws(() => verifier.events(body, { ...headers, "Webhook-Id": "id2" }), /no signature/);
  assert.throws(() => verifier.events(body, {}), /missing/);
  for (const time of [1_790_000_301_000, 1_789_999_699_000]) {
    now.mock.mockImplementation(() => time);
    assert.throws(() => verifier.events(body, headers), /differs/);
  }
  for (const secrets of ["", [], "whsec_", "c2VjcmV0"]) assert.throws(() => new Verifier(secrets), /secret/);
});

test("a token has the claims that the cluster checks", () => {
  const [header, payload = "", signature] = signToken("key\n", "zoë", { ttlMs: 60_000, issuer: "shop", audience: "chat", userClaim: "uid" }).split(".");
  const { iat, ...claims } = JSON.parse(Buffer.from(payload, "base64url").toString());
  assert.deepEqual(claims, { uid: "zoë", exp: iat + 60, iss: "shop", aud: "chat" });
  assert.equal(signature, createHmac("sha256", "key").update(`${header}.${payload}`).digest("base64url"));
  for (const user of ["", "a\n", "é".repeat(65)]) assert.throws(() => signToken("key", user), /user must be/);
});

test("neither the client nor the page includes the backend SDK", async () => {
  // Tests run from `node_modules/.cache/tests-…`.
  const absWorkingDir = fileURLToPath(new URL("../../..", import.meta.url));
  const { metafile } = await build({ absWorkingDir, entryPoints: ["sdk/typescript/client/index.ts", "apps/web/src/main.tsx"], bundle: true, format: "esm", write: false, outdir: ".", metafile: true });
  assert.deepEqual([...new Set(Object.keys(metafile.inputs).filter((path) => !path.startsWith("node_modules/")).map((path) => path.split("/", 3).join("/")))].sort(), ["apps/web/src", "sdk/typescript/client", "sdk/typescript/react", "sdk/typescript/react-dom", "sdk/typescript/ui"]);
});

const SIGNED = "/v1/files/c/f?exp=1&sig=secret";
const link = reply({ conv: "c", file: "f", size: 5, url: SIGNED });
const bytes = (...parts: string[]) => Readable.from(parts.map((part) => Buffer.from(part)));

test("a retried upload reads the content again, and does not send the key", async (t) => {
  for (const content of [Buffer.from("hello"), new Blob(["hel", "lo"])]) {
    const { chat, requests } = await scripted(t, [link, lost, reply({ file: "f", size: 5 })], { url: "/prefix" });
    assert.deepEqual(await chat.uploadFile({ from: "alice", to: { user: "bob" }, name: "a", content }), { file: "f", size: 5, conv: "c", name: "a" });
    assert.deepEqual(JSON.parse(requests[0]?.body ?? ""), { from: "alice", to: { user: "bob" }, name: "a", size: 5 });
    const put = [`/prefix${SIGNED}`, "hello", undefined];
    assert.deepEqual(requests.slice(1).map(({ url, body, headers }) => [url, body, headers.authorization]), [put, put]);
  }
});

test("a stream is sent once, and errors do not show the signature", async (t) => {
  const { chat, requests } = await scripted(t, [lost]);
  const error = await chat.putFile(SIGNED, bytes("hel", "lo"), { size: 5 }).catch((error) => error);
  assert.ok(error instanceof TransportError && !error.message.includes("secret"));
  assert.deepEqual(requests.map(({ body }) => body), ["hello"]);
});

test("content of the wrong kind or size is refused, and its own error is passed on", async (t) => {
  const { chat, url } = await scripted(t, []);
  await assert.rejects(chat.putFile(SIGNED, "path/to/file" as never), /content must be/);
  await assert.rejects(chat.putFile(SIGNED, bytes("x")), /pass size/);
  await assert.rejects(chat.putFile(SIGNED, Buffer.from("hello"), { size: 4 }), /has 5 bytes/);
  await assert.rejects(chat.putFile(SIGNED, bytes("hello"), { size: 4 }), { name: "RangeError", message: /has more bytes/ });
  await assert.rejects(chat.putFile(SIGNED, bytes("hello"), { size: 6 }), { name: "RangeError", message: /has 5 bytes/ });
  await assert.rejects(chat.putFile(SIGNED, Readable.from(["text"]), { size: 4 }), /must yield bytes/);
  await assert.rejects(chat.putFile(url + SIGNED, Buffer.from("x")), /path and query/);
  const broken = new Error("the disk has failed");
  await assert.rejects(chat.putFile(SIGNED, new Readable({ read: () => assert.fail(broken) }), { size: 5 }), (error) => error === broken);
});

test("an upload reads no faster than the server, and stops at an early refusal", async (t) => {
  const server = http.createServer((_, response) => void setTimeout(() => problem(403, "denied")(response), 100));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const chat = new ServerClient({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, key: "key" });
  const [chunk, size] = [Buffer.alloc(1 << 16), 1 << 30];
  let read = 0;
  const content = new Readable({
    read() {
      read += chunk.length;
      this.push(read > size ? null : chunk);
    },
  });
  const closed = new Promise((resolve) => content.on("close", resolve));
  await assert.rejects(chat.putFile(SIGNED, content, { size }), { name: "Forbidden" });
  await closed;
  assert.ok(read < size / 8, `${read} bytes were read`);
});

test("a download follows a redirect without the key", async (t) => {
  const store = await scripted(t, [reply("llo", 206)]);
  const { chat, requests } = await scripted(t, [link, problem(503, "unavailable"), reply("", 307, { Location: `${store.url}/object?signed` })]);
  assert.equal(await text(chat.downloadFile("c", "f", { start: 2 })), "llo");
  assert.deepEqual([...requests, ...store.requests].map(({ headers }) => !!headers.authorization), [true, false, false, false]);
  assert.deepEqual(store.requests.map(({ url, headers }) => [url, headers.range]), [["/object?signed", "bytes=2-"]]);
});

test("a reported file needs the key, but the file store does not get it", async (t) => {
  const store = await scripted(t, [reply("hello")]);
  const { chat, requests } = await scripted(t, [reply("", 307, { Location: `${store.url}/object?signed` })]);
  assert.equal(await text(chat.downloadReportFile("r", "f")), "hello");
  assert.deepEqual([...requests, ...store.requests].map(({ headers }) => !!headers.authorization), [true, false]);
});

test("a download fails if it breaks off or starts elsewhere", async (t) => {
  const cut: Reply = (response) => response.writeHead(200, { "Content-Length": 5 }).write("hel", () => response.destroy());
  const { chat } = await scripted(t, [link, cut, link, reply("hello")]);
  for (const start of [0, 2]) await assert.rejects(all(chat.downloadFile("c", "f", { start })), TransportError);
});

test("a search keeps its filters, and continues after an empty page", async (t) => {
  const { chat, requests } = await scripted(t, [reply({ msgs: [], next: "x" }), reply({ msgs: [{ cseq: 1 }], next: null })]);
  assert.deepEqual(await all(chat.iterSearchUser("bob", { q: "a&b", from: "alice" })), [{ cseq: 1 }]);
  assert.equal(requests[1]?.url, "/v1/users/bob/search?q=a%26b&from=alice&cursor=x&limit=100");
});

test("a search reports an incomplete page, also an empty one", async (t) => {
  const replies = [reply({ msgs: [], next: "x", incomplete: true }), reply({ msgs: [{ cseq: 1 }], next: null })];
  const { chat } = await scripted(t, [...replies, ...replies]);
  const onIncomplete = t.mock.fn();
  await all(chat.iterSearchUser("bob", { q: "a" }, { onIncomplete }));
  await all(chat.iterSearchConversation("c", { q: "a" }, { onIncomplete }));
  assert.equal(onIncomplete.mock.callCount(), 2);
});

const ANSWER = { from: "bot", to: { conv: "c" } };
const placeholder = reply({ conv: "c", cseq: 7 });
const accepted = reply({ at: 0 });
const gap = (at?: number) => problem(409, "conflict", {}, { at });

/** The `at` and `text` of each delta, and the body of each edit. */
function afterPlaceholder(requests: readonly { body: string }[]): unknown[] {
  return requests.slice(1).map((request) => JSON.parse(request.body)).map(({ body, at, text }) => body ?? [at, text]);
}

test("a stream's offsets count bytes, and a gap is filled from the expected one", async (t) => {
  const { chat, requests } = await scripted(t, [placeholder, accepted, accepted, gap(2), gap(0)]);
  const message = { ...ANSWER, body: { text: "…", model: "m" }, push: { title: "Done" } };
  const stream = await chat.openStream(message);
  for (const piece of ["ü", "", "\ud83d", "\udc4b", "a", "b\ud83d"]) assert.ok(await stream.write(piece));
  await stream.finish();
  assert.deepEqual(JSON.parse(requests[0]?.body ?? ""), { ...message, stream: true });
  assert.deepEqual(afterPlaceholder(requests), [[0, "ü"], [2, "👋"], [6, "a"], [2, "👋a"], [0, "ü👋a"], [7, "b"], { text: "ü👋ab\ufffd", model: "m" }]);
});

test("pieces that wait for a request share the next one, and the final edit follows them", async (t) => {
  const later: Promise<unknown>[] = [];
  const writeMeanwhile: Reply = (response) => {
    later.push(stream.write("b"), stream.write("c"), stream.finish());
    accepted(response);
  };
  const { chat, requests } = await scripted(t, [placeholder, writeMeanwhile]);
  const stream = await chat.openStream(ANSWER);
  await stream.write("a");
  await Promise.all(later);
  assert.deepEqual(afterPlaceholder(requests), [[0, "a"], [1, "bc"], { text: "abc" }]);
});

test("a piece that failed is sent with the next", async (t) => {
  // A conflict that asks for the same offset would repeat without end.
  const { chat, requests } = await scripted(t, [placeholder, problem(503, "unavailable"), gap(0)], { retries: 0 });
  await assert.rejects(chat.openStream({ ...ANSWER, body: "…" as never }), /must be an object/);
  const stream = await chat.openStream(ANSWER);
  await assert.rejects(stream.write("a"), Unavailable);
  await assert.rejects(stream.write("b"), Conflict);
  await assert.rejects(stream.write(undefined as never), /takes text/);
  await stream.write("c");
  await stream.finish("own body");
  await assert.rejects(stream.write("d"), /finished/);
  assert.deepEqual(afterPlaceholder(requests), [[0, "a"], [0, "ab"], [0, "abc"], "own body"]);
});

test("a stream that has ended or was aborted still stores its text", async (t) => {
  const ended = await scripted(t, [placeholder, gap()]);
  let stream = await ended.chat.openStream(ANSWER);
  assert.deepEqual([await stream.write("a"), await stream.write("b")], [false, false]);
  await stream.finish();
  assert.deepEqual(afterPlaceholder(ended.requests), [[0, "a"], { text: "ab" }]);

  const [aborted, stop] = [await scripted(t, [placeholder]), new AbortController()];
  stream = await aborted.chat.openStream(ANSWER, { signal: stop.signal });
  stop.abort();
  await assert.rejects(stream.write("a"), { name: "AbortError" });
  await stream.finish();
  assert.deepEqual(afterPlaceholder(aborted.requests), [{ text: "a" }]);
});
