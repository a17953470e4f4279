/** The protocol without a WebSocket: events by a stream or by polls, commands by requests of their own. */
import type { ServerFrame } from "./frames.ts";
import type { Cursor } from "./parts.ts";
import type { Channel, Connect, Events } from "./transport.ts";

/** What a server takes in one request, with some room for what is around the commands. */
const COMMANDS_MAX = 64;
const COMMANDS_LEN_MAX = 120_000;
/** Twice the time after which a server with no news says so. */
const SILENCE_MAX_MS = 50_000;
/** What a server takes at most. Usual proxies are more patient. */
const POLL_WAIT_MS = 25_000;
/** Polls that are ended early and bring nothing follow each other no faster. */
const POLL_PAUSE_MS = 1000;
/** While polls bring news, it is asked no more often who is online. */
const WATCH_PAUSE_MS = 10_000;
/** What a WebSocket would be closed with, where the answer does not say it. */
const CLOSE_CODES: Record<number, number> = { 400: 4400, 401: 4403, 413: 4413, 503: 4100 };
/** Something answered that is no server of ours. */
const FOREIGN_ANSWER = 4000;

interface Said {
  readonly t: string;
  /** Of an ack. */
  readonly u?: number;
}

interface Hello {
  readonly dev: string;
  readonly tok: string;
  readonly resume?: Cursor;
}

/** Events come as a `text/event-stream`. */
export const stream: Connect = (url, events) => new Stream(url, events);

/** Events come as the answers to requests that wait for them. `user` is whose chat this is, as far as that is known. */
export function polls(user: () => string | undefined): Connect {
  return (url, events) => new Polls(url, events, user);
}

abstract class HttpChannel implements Channel {
  readonly #url: string;
  readonly #events: Events;
  readonly #abort = new AbortController();
  #hello: Hello | undefined;
  #resumeToken: string | undefined;
  #commands: string[] = [];
  #isPosting = false;

  constructor(url: string, events: Events) {
    // The endpoint's folder. React Native's `URL` does not resolve relative paths.
    this.#url = url.replace(/^ws/, "http").replace(/[^/?#]*([?#].*)?$/, "");
    this.#events = events;
    queueMicrotask(() => this.isOver || events.opened());
  }

  /** Brings what the server has to say, until the channel is over. */
  protected abstract listen(hello: Hello): Promise<void>;

  send(text: string): void {
    const frame = JSON.parse(text);
    if (!this.#hello) {
      this.#hello = frame;
      this.#attempt(() => this.listen(frame));
    } else if (frame.t === "ping") {
      // It asks whether the server is there, not whether it is done with what came before.
      this.aside(text);
    } else if (frame.t === "inline") {
      // Only a WebSocket supports it.
      queueMicrotask(() => this.hear(toLines([{ t: "ok", id: frame.id }])));
    } else if (frame.t) {
      this.command(frame, text);
    }
  }

  close(): void {
    this.#abort.abort();
  }

  protected get isOver(): boolean {
    return this.#abort.signal.aborted;
  }

  protected command(_frame: Said, text: string): void {
    this.#commands.push(text);
    if (this.#isPosting) return;
    this.#isPosting = true;
    this.#attempt(() => this.#postAll());
  }

  /** A command that waits for no other, and holds none up. */
  protected aside(text: string): void {
    this.#attempt(() => this.#post(text));
  }

  protected end(code?: number): void {
    if (this.isOver) return;
    this.close();
    this.#events.closed(code);
  }

  protected hear(lines: readonly string[]): void {
    // The token of the hello may expire in mid-chat; a WebSocket would go on.
    if (lines[0]?.startsWith('{"t":"welcome"')) this.#resumeToken = JSON.parse(lines[0]).rt;
    if (lines.length && !this.isOver) this.#events.text(lines.join("\n"));
  }

  /** The answer, if it is a good one; any other ends the channel. */
  protected async ask(path: string, options: RequestInit): Promise<Response> {
    const response = await fetch(new URL(this.#url + path), { cache: "no-store", signal: this.#abort.signal, ...options });
    if (response.ok) return response;
    const text = await response.text();
    const isOurs = text.startsWith('{"t":"err"');
    if (isOurs) this.hear([text]);
    this.end(isOurs ? (JSON.parse(text).close ?? CLOSE_CODES[response.status]) : FOREIGN_ANSWER);
    throw new Error(`HTTP status ${response.status}`);
  }

  protected async askFrames(path: string, options: RequestInit): Promise<ServerFrame[]> {
    return (await (await this.ask(path, options)).json()).frames;
  }

  /** News, or the word that there are none. Answers to commands come by other connections, and say nothing about this one. */
  protected inTime<T>(news: Promise<T>): Promise<T> {
    const timer = setTimeout(() => this.end(), SILENCE_MAX_MS);
    return news.finally(() => clearTimeout(timer));
  }

  protected get token(): string {
    return this.#resumeToken ?? this.#hello!.tok;
  }

  protected get authorization(): { Authorization: string } {
    return { Authorization: `Bearer ${this.token}` };
  }

  /** Whatever fails ends the channel: the session knows what was not answered, and where to go on. */
  #attempt(work: () => Promise<void>): void {
    work().catch(() => this.end());
  }

  /** One request after the other, so that commands keep their order; each takes all that have gathered. */
  async #postAll(): Promise<void> {
    // More may be said in the same breath.
    await undefined;
    while (this.#commands.length) await this.#post(takeBatch(this.#commands));
    this.#isPosting = false;
  }

  async #post(commands: string): Promise<void> {
    const body = `{"cmds":[${commands}]}`;
    const frames = await this.askFrames(`cmd?dev=${this.#hello!.dev}`, { method: "POST", headers: this.authorization, body });
    this.hear(toLines(frames));
    // An ack was not taken, and with a full window none would follow. Resuming acks.
    if (frames.some((frame) => frame.t === "err" && frame.temp && frame.id == null)) this.end();
  }
}

class Stream extends HttpChannel {
  protected async listen({ dev, resume }: Hello): Promise<void> {
    const from = resume && { "Last-Event-ID": `${resume.ep}:${resume.useq}` };
    const response = await this.ask(`sse?dev=${dev}`, { headers: { ...this.authorization, ...from } });
    const reader = response.body!.getReader();
    const decoder = new TextDecoder();
    let rest = "";
    let isVerdict = false;
    while (!this.isOver) {
      const { done, value } = await this.inTime(reader.read());
      if (done) return this.end();
      const lines = (rest + decoder.decode(value, { stream: true })).split("\n");
      rest = lines.pop()!;
      const frames: string[] = [];
      let verdict: string | undefined;
      for (const line of lines) {
        if (line === "event: close") isVerdict = true;
        if (!line.startsWith("data: ")) continue;
        if (isVerdict) verdict = line.slice(6);
        else frames.push(line.slice(6));
      }
      this.hear(frames);
      if (verdict) return this.end(JSON.parse(verdict).code);
    }
  }
}

class Polls extends HttpChannel {
  readonly #user: () => string | undefined;
  /** The client has everything up to here. */
  #acked = 0;
  /** Who is watched. A server tells polls nothing of them by itself. */
  #watch = "";
  #wake = () => {};

  constructor(url: string, events: Events, user: () => string | undefined) {
    super(url, events);
    this.#user = user;
  }

  protected override command(frame: Said, text: string): void {
    if (frame.t === "watch") this.#watch = text;
    if (frame.t !== "ack") return super.command(frame, text);
    // The next poll says it.
    this.#acked = frame.u!;
    this.#wake();
  }

  protected async listen({ dev, tok, resume }: Hello): Promise<void> {
    let ep = resume?.ep;
    let received = (this.#acked = resume?.useq ?? 0);
    let watchedAt = performance.now();
    for (let isFirst = true; !this.isOver; isFirst = false) {
      const begun = performance.now();
      const cursor = ep === undefined ? undefined : { ep, useq: this.#acked };
      const body = JSON.stringify({ tok: this.token, dev, resume: cursor, wait_ms: isFirst ? 0 : POLL_WAIT_MS });
      const frames = await this.inTime(this.askFrames("poll", { method: "POST", body }));
      const [first] = frames;
      if (first?.t === "welcome") {
        // The cursor that was good is good no more.
        if (!isFirst) return this.end(4301);
        ep = first.ep;
      } else if (isFirst) {
        frames.unshift(this.#resumed(tok, ep!));
      }
      for (const frame of frames) {
        if (frame.t === "snap") received = this.#acked = frame.at;
        if (frame.t === "ev") received = frame.u;
      }
      this.hear(toLines(frames));
      // Nothing is acked before it is stored.
      while (this.#acked < received) await new Promise<void>((resolve) => (this.#wake = resolve));
      // `live`, or nothing at all.
      const isEmpty = !isFirst && frames.length <= 1;
      if (this.#watch && (isEmpty || performance.now() - watchedAt >= WATCH_PAUSE_MS)) {
        watchedAt = performance.now();
        this.aside(this.#watch);
      }
      if (isEmpty && performance.now() - begun < POLL_PAUSE_MS) await new Promise((resolve) => setTimeout(resolve, POLL_PAUSE_MS));
    }
  }

  /** The `welcome` that a server leaves out for whom it lets go on. */
  #resumed(tok: string, ep: string): ServerFrame {
    const user = subject(tok) ?? this.#user()!;
    return { t: "welcome", user, rt: tok, ep, resumed: true, hb_ms: POLL_WAIT_MS, limits: { inflight: COMMANDS_MAX } };
  }
}

/** Whom a JSON Web Token is for. Resume tokens are nobody's business; they are for whom the client has been before. */
function subject(token: string): string | undefined {
  if (!token.startsWith("ey")) return undefined;
  const claims = atob(token.split(".")[1]!.replace(/-/g, "+").replace(/_/g, "/"));
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(claims, (char) => char.charCodeAt(0)))).sub;
}

/** Takes from the front as many as one request may have. */
function takeBatch(commands: string[]): string {
  const encoder = new TextEncoder();
  let count = 0;
  for (let room = COMMANDS_LEN_MAX; count < Math.min(commands.length, COMMANDS_MAX); count++) {
    room -= encoder.encode(commands[count]).length;
    if (room < 0 && count) break;
  }
  return commands.splice(0, count).join();
}

function toLines(frames: readonly object[]): string[] {
  return frames.map((frame) => JSON.stringify(frame));
}
