/** Sends the requests of the server API, with retries. It uses `node:http`, because `fetch` resolves the IDs `.` and `..` even when encoded. */
import http from "node:http";
import https from "node:https";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import * as errors from "./errors.ts";
import { ApiError, ChatcellsError, TransportError } from "./errors.ts";
import { ContentError, type Upload } from "./files.ts";

/** The server responds within 15 s. */
const TIMEOUT_MS = 20_000;
const RETRIES = 5;
const BACKOFF_FIRST_MS = 250;
const BACKOFF_MAX_MS = 8000;
/** A call that would have to wait longer fails, and the error has `retryAfterMs`. */
const RETRY_AFTER_MAX_MS = 60_000;
const VISIBLE_ASCII = /^[!-~]{1,255}$/;

const ERRORS: Record<number, typeof ApiError> = {
  400: errors.BadRequest,
  401: errors.Unauthorized,
  403: errors.Forbidden,
  404: errors.NotFound,
  409: errors.Conflict,
  413: errors.TooLarge,
  429: errors.RateLimited,
  503: errors.Unavailable,
};

export interface ServerOptions {
  /** The API's address, such as `http://demo-api:8090`. */
  url: string;
  /** An API key. */
  key: string;
  /** The text of a PEM bundle that replaces the default roots. */
  ca?: string | undefined;
  /** How long a connection may be silent. The default is 20 s. */
  timeoutMs?: number;
  /** How often a call is repeated after a network failure or a temporary error, with the same idempotency key. The default is 5. */
  retries?: number;
}

export interface Call {
  readonly method: string;
  /** The segments after `/v1`, not yet encoded. Or a signed path and query from the server, which does not get the API key. */
  readonly path: readonly (string | number)[] | string;
  /** An array repeats its parameter. */
  readonly query?: object | undefined;
  readonly body?: object | undefined;
  /** Bytes in place of a JSON `body`. */
  readonly upload?: Upload;
  /** Makes it a download from this offset, which may be redirected to the file store. */
  readonly start?: number;
  readonly idempotencyKey?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** How long the server may hold the request, in addition to the timeout. */
  readonly waitMs?: number | undefined;
  /** A 404 after an attempt with an unknown outcome means that this attempt has succeeded. */
  readonly removes?: boolean;
}

export class Http {
  readonly #base: URL;
  readonly #authorization: string;
  readonly #agents: { readonly plain: http.Agent; readonly tls: http.Agent };
  readonly #timeoutMs: number;
  readonly #retries: number;

  constructor({ url, key, ca, timeoutMs = TIMEOUT_MS, retries = RETRIES }: ServerOptions) {
    const base = URL.canParse(url) ? new URL(url) : undefined;
    if (!base || !/^https?:$/.test(base.protocol) || base.search || base.hash || base.username || base.password) {
      throw new TypeError("url must be an http or https address without credentials or a query, such as http://127.0.0.1:8090");
    }
    // A key that was read from a file often ends with a line break.
    if (typeof key !== "string" || !VISIBLE_ASCII.test(key.trim())) throw new TypeError("key must be an API key, as `chatctl keys create` prints it");
    if (!(timeoutMs > 0 && timeoutMs < 2 ** 30)) throw new RangeError("timeoutMs must be a positive number of milliseconds");
    if (!(retries >= 0)) throw new RangeError("retries must be 0 or more");
    this.#base = base;
    this.#authorization = `Bearer ${key.trim()}`;
    this.#agents = { plain: new http.Agent({ keepAlive: true }), tls: new https.Agent({ keepAlive: true, ca }) };
    this.#timeoutMs = timeoutMs;
    this.#retries = retries;
  }

  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  async json<T>(call: Call): Promise<T> {
    const result = await this.#retrying(call, async (response) => parse(call, await buffer(response)));
    return result as T;
  }

  /** Yields each line's JSON. It retries only until the response starts. */
  async *lines<T>(call: Call): AsyncGenerator<T, void> {
    const response = await this.#retrying(call, async (response) => response);
    let rest = "";
    try {
      for await (const chunk of response?.setEncoding("utf8") ?? []) {
        const lines = (rest + chunk).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) yield parse(call, line) as T;
      }
    } catch (cause) {
      throw failure(call, cause);
    }
    if (rest) throw new TransportError("the export ended in the middle of a record");
  }

  /** Yields the bytes of a download. It retries only until the response starts. */
  async *bytes(call: Call): AsyncGenerator<Buffer, void> {
    const response = await this.#retrying(call, async (response) => response);
    try {
      if (call.start && response?.statusCode !== 206) throw new TransportError("the server ignored the range of a download");
      yield* response ?? [];
    } catch (cause) {
      throw failure(call, cause);
    } finally {
      response?.destroy();
    }
  }

  async #retrying<T>(call: Call, read: (response: http.IncomingMessage) => Promise<T>): Promise<T | undefined> {
    const options = this.#options(call);
    const body = call.upload ?? (call.body && Buffer.from(JSON.stringify(call.body)));
    const retries = call.upload?.repeatable === false ? 0 : this.#retries;
    let mayHaveRun = false;
    for (let failures = 0; ; failures++) {
      try {
        let response = await this.#request(this.#base, options, body);
        if (call.start !== undefined && response.statusCode === 307) response = await this.#follow(response, options);
        if ((response.statusCode ?? 0) >= 300) throw await refusal(response);
        return await read(response);
      } catch (cause) {
        const error = failure(call, cause);
        if (call.removes && mayHaveRun && error instanceof errors.NotFound) return undefined;
        const requested = error.retryAfterMs ?? 0;
        if (!error.temporary || failures >= retries || requested > RETRY_AFTER_MAX_MS) throw error;
        mayHaveRun ||= !(error instanceof errors.RateLimited) && (cause as NodeJS.ErrnoException).code !== "ECONNREFUSED";
        const backoff = Math.min(BACKOFF_FIRST_MS * 2 ** failures, BACKOFF_MAX_MS) * (0.5 + Math.random() / 2);
        await sleep(Math.max(requested, backoff), undefined, { signal: call.signal }).catch(() => call.signal?.throwIfAborted());
      }
    }
  }

  #options({ method, path, query = {}, body, upload, start, idempotencyKey, signal, waitMs = 0 }: Call): http.RequestOptions {
    if (idempotencyKey !== undefined && !VISIBLE_ASCII.test(idempotencyKey)) throw new TypeError("idempotencyKey must be 1 to 255 visible ASCII characters");
    if (typeof path === "string" && !/^\/[!-~]*$/.test(path)) throw new TypeError("url must be the path and query that the server returned");
    const parameters = Object.entries(query).flatMap(([name, value]) => [value ?? []].flat().map((one) => `${name}=${encodeURIComponent(one)}`));
    return {
      method,
      path: `${this.#base.pathname.replace(/\/$/, "")}${encoded(path)}${parameters.length ? "?" : ""}${parameters.join("&")}`,
      headers: {
        ...(typeof path !== "string" && { Authorization: this.#authorization }),
        ...(upload && { "Content-Type": "application/octet-stream", "Content-Length": upload.size }),
        ...(start && { Range: `bytes=${start}-` }),
        ...(body && { "Content-Type": "application/json" }),
        ...(idempotencyKey && { "Idempotency-Key": idempotencyKey }),
      },
      timeout: this.#timeoutMs + Math.max(0, waitMs),
      signal,
    };
  }

  #follow(redirect: http.IncomingMessage, options: http.RequestOptions): Promise<http.IncomingMessage> {
    const url = new URL(redirect.resume().headers.location ?? "", this.#base);
    // The address has its own signature, and the file store must not learn the API key.
    const { Authorization: _, ...headers } = options.headers as http.OutgoingHttpHeaders;
    return this.#request(url, { ...options, headers, path: url.pathname + url.search }, undefined);
  }

  #request(url: URL, options: http.RequestOptions, body: Buffer | Upload | undefined): Promise<http.IncomingMessage> {
    return new Promise((resolve, reject) => {
      const [transport, agent] = url.protocol === "https:" ? [https, this.#agents.tls] : [http, this.#agents.plain];
      const request = transport.request(url, { ...options, agent }, resolve);
      request.on("timeout", () => request.destroy(new Error("timed out")));
      request.on("error", (cause) => {
        const isUntrusted = !!(request.socket as TLSSocket | null)?.authorizationError;
        reject(isUntrusted ? new TransportError(`the server's certificate is not trusted: ${cause.message}`, { cause }) : cause);
      });
      if (body && "chunks" in body) stream(body, request);
      else request.end(body);
    });
  }
}

/** Not `pipeline`, which would report the request's own errors as those of the content. */
function stream(upload: Upload, request: http.ClientRequest): void {
  const source = Readable.from(upload.chunks(), { objectMode: false });
  source.on("error", (cause) => request.destroy(cause)).pipe(request);
  request.on("close", () => source.destroy());
  // A refusal can come before the last byte. The rest is then not worth sending.
  request.on("response", (response) => response.on("end", () => request.writableEnded || request.destroy()));
}

function encoded(path: Call["path"]): string {
  return typeof path === "string" ? path : `/v1/${path.map(segment).join("/")}`;
}

function segment(id: string | number): string {
  if (typeof id !== "number" && (typeof id !== "string" || id === "" || /\p{Surrogate}/u.test(id))) throw new TypeError("an ID must be non-empty, well-formed text");
  return id === "." || id === ".." ? "%2E".repeat(id.length) : encodeURIComponent(id);
}

/** For errors, so without a signature. */
function describe({ method, path }: Call): string {
  return `${method} ${encoded(path).split("?")[0]}`;
}

function parse(call: Call, text: Buffer | string): unknown {
  try {
    return JSON.parse(text.toString());
  } catch (cause) {
    throw new TransportError(`${describe(call)}: the response is not JSON`, { cause });
  }
}

/** Turns whatever ended an attempt into the call's error. It throws the reason of an aborted signal, and the error of an upload's content. */
function failure(call: Call, cause: unknown): ChatcellsError {
  call.signal?.throwIfAborted();
  if (cause instanceof ContentError) throw cause.cause;
  const { message, code } = cause as NodeJS.ErrnoException;
  const error = cause instanceof ChatcellsError ? cause : new TransportError(`${describe(call)} failed: ${message || code}`, { cause });
  if (error !== cause) error.temporary = true;
  error.idempotencyKey = call.idempotencyKey;
  return error;
}

async function refusal(response: http.IncomingMessage): Promise<ApiError> {
  const { statusCode: status = 0, headers } = response;
  const text = (await buffer(response)).toString();
  let problem: unknown;
  try {
    problem = JSON.parse(text);
  } catch {
    // A proxy's error page. The status decides.
  }
  const error = new (ERRORS[status] ?? ApiError)(status, problem && typeof problem === "object" ? problem : {});
  error.retryAfterMs = retryAfterMs(headers["retry-after"] ?? "");
  return error;
}

/** The server sends seconds. A proxy may send a date. */
function retryAfterMs(header: string): number | undefined {
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
