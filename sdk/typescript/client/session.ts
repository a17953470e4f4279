/**
 * One device's session over all its connections, without I/O: a driver tells it what happened, then calls {@link Session.step} and
 * performs its outputs, and again when its deadline has come.
 *
 * A write is in the store before it goes out; an event is in the store, together with the cursor, before it is acked.
 */
import { Calls, type Command } from "./calls.ts";
import { type Access, Dialer } from "./dialer.ts";
import { parse, type ServerFrame, type Snapshot, type Transient, type Welcome } from "./frames.ts";
import { Link } from "./link.ts";
import { Mailbox } from "./mailbox.ts";
import type { Cursor, Output, Parts } from "./parts.ts";
import { Recovery } from "./recovery.ts";
import { sendWrites } from "./sends.ts";
import { SyncTasks } from "./sync-tasks.ts";
import type { Transients } from "./transient.ts";
import type { Connection, Feature, SignOutReason } from "./types.ts";

/** From the start of an attempt to `welcome`: past it, another server may be quicker. */
const OPEN_TIME_MAX_MS = 10_000;
const TOKEN_TIME_MAX_MS = 30_000;
/** The least time between the starts of two attempts, whatever ended the first. No token provider or server can make the client spin. */
const ATTEMPT_INTERVAL_MIN_MS = 100;
/** The calls and frames that wait for {@link Session.transients}. */
const DEFERRED_MAX = 1000;

type Phase = "waiting" | "token" | "connecting" | "hello" | "snapshot" | "replay" | "live" | "stopped";
type Stop = Extract<Connection, { state: "stopped" }>["why"];

/** How a `401` starts for a revoked token. Its code and close code are those of any invalid token, which must not cost the outbox. */
const REVOKED = "the token was revoked";

const SIGN_OUTS: Record<SignOutReason, { readonly why: Stop; readonly message: string }> = {
  user: { why: "closed", message: "the user has signed out" },
  revoked: { why: "token", message: REVOKED },
  banned: { why: "protocol", message: "the user is banned" },
};

export class Session {
  connection: Connection = { state: "connecting" };
  /** Why the latest attempt or connection ended, until a connection is live again. */
  declare lastFailure: string | undefined;
  outputs: Output[] = [];
  /** When {@link step} is due at the latest. */
  deadline = 0;
  /** Everything up to here was taken in. */
  declare cursor: Cursor | undefined;
  /** What browsers subscribe to pushes with. */
  declare pushKey: string | undefined;
  declare pushKeys: Readonly<Record<string, string>> | undefined;
  /** The same array until it changes. */
  features: readonly Feature[] = [];
  /** Why the user is signed out. Whoever drives the session then calls {@link signOut} and purges the store. */
  declare signedOut: SignOutReason | undefined;
  /** The endpoint of the latest attempt. */
  url = "";
  declare readonly calls: Calls;
  declare readonly mailbox: Mailbox;
  /** Absent until something needs it: see {@link withTransients}. */
  declare transients: Transients | undefined;
  /** What waits for them. Whoever sets {@link transients} runs it. */
  readonly deferred: ((transients: Transients) => void)[] = [];
  readonly #parts: Parts;
  readonly #device: string;
  readonly #dialer: Dialer;
  readonly #syncTasks: SyncTasks;
  readonly #recovery: Recovery;
  /** And up to here it is in the store, and may be acked. It stays behind in the background, because a resume acks it too. */
  #saved: Cursor | undefined;
  #isBackground = false;
  #phase: Phase = "waiting";
  #until = 0;
  #nextAttemptMin = 0;
  #link: Link;
  #ep = "";
  /** The connection on which the module of {@link transients} was last requested. */
  #requestedOn: Link | undefined;

  constructor(parts: Parts, device: string, access: Access, cursor?: Cursor) {
    const { clock, effects, archive, outbox } = parts;
    this.#parts = parts;
    this.#device = device;
    this.cursor = this.#saved = cursor;
    this.#dialer = new Dialer(access, clock);
    this.#link = this.#newLink();
    this.calls = new Calls(clock, () => this.features);
    this.mailbox = new Mailbox(archive, outbox, effects, clock);
    this.#syncTasks = new SyncTasks(archive, outbox.releases, this.mailbox, this.calls);
    this.#recovery = new Recovery(parts, this.calls);
  }

  get isStopped(): boolean {
    return this.#phase === "stopped";
  }

  /** Takes whatever the application's token provider returned. */
  token(token: unknown): void {
    if (this.#phase !== "token") return;
    if (typeof token !== "string" || !token.trim()) return this.noToken(`failed to get a token: the provider returned ${describe(token)}`);
    this.#dialer.given(token);
    this.#connect();
  }

  noToken(why: string): void {
    if (this.#phase === "token") this.#lost(this.#dialer.wait(), why);
  }

  connected(): void {
    if (this.#phase !== "connecting") return;
    this.#phase = "hello";
    this.#link = this.#newLink();
    this.#link.say({ t: "hello", v: 1, dev: this.#device, tok: this.#dialer.token, resume: this.#saved });
  }

  text(text: string): void {
    for (const line of text.split("\n")) {
      // A frame may end the connection; what is behind it counts no more.
      if (!this.#isOpen || !line.trim()) continue;
      this.#link.hears();
      try {
        this.#frame(parse(line));
        if (this.#phase === "live") this.#recovery.heard();
      } catch (error) {
        this.#leave(`protocol error: ${(error as Error).message}`);
      }
    }
  }

  /** The connection ended by itself, or did not come about. */
  closed(code?: number): void {
    if (!this.#isOpen && this.#phase !== "connecting") return;
    const isPlanned = this.#phase === "live" && this.#link.leaveAt < Infinity;
    const verdict = this.#dialer.closed(code);
    if ("stop" in verdict) return this.stop(verdict.stop, verdict.message);
    if (verdict.reset) this.#saved = undefined;
    const why = code && code !== 1006 ? `connection closed with code ${code}` : "no connection";
    this.#lost(isPlanned ? 0 : verdict.wait, verdict.refusal ? `${why}: ${verdict.refusal}` : why);
  }

  /** The store has everything up to this place of the mailbox, and of the outbox. */
  saved(cursor: Cursor | undefined, outbox: number): void {
    this.#parts.outbox.saved(outbox);
    if (cursor && !this.#isBackground) this.#saved = cursor;
  }

  setBackground(on: boolean): void {
    this.#isBackground = on;
    // A new object is stored again, and then reaches `saved`.
    this.cursor &&= { ...this.cursor };
    if (!on) this.wake();
  }

  /** The network is back, or the page is: do not wait any longer, and do not trust a connection that slept. */
  wake(): void {
    if (this.#phase === "waiting") this.#until = this.#nextAttemptMin;
    if (this.#phase === "live") this.#link.ping();
  }

  /** Runs `work` now, or once the driver has loaded the module. It tries that once on each connection. */
  withTransients(work: (transients: Transients) => void): void {
    if (this.transients) work(this.transients);
    else if (this.deferred.push(work) > DEFERRED_MAX) this.deferred.shift();
  }

  /** Sends a frame that has no response, or drops it without a live connection. */
  say(frame: Command): void {
    if (this.#phase === "live") this.#link.say(frame);
  }

  stop(why: Stop, message: string): void {
    if (this.isStopped) return;
    if (this.#isWelcome) this.#link.ack(this.#saved?.useq ?? 0, true);
    if (this.#isOpen || this.#phase === "connecting") this.outputs.push({ do: "disconnect" });
    this.#phase = "stopped";
    this.transients?.company.lost();
    this.calls.stop(message);
    this.#parts.outbox.stop();
    this.#connection({ state: "stopped", why, message });
  }

  /** The server's explanation, if it has given one. */
  signOutMessage(reason: SignOutReason): string {
    return this.signedOut && this.connection.state === "stopped" ? this.connection.message : SIGN_OUTS[reason].message;
  }

  /** Stops, and forgets the token and all conversations. */
  signOut(reason: SignOutReason): void {
    const { why, message } = SIGN_OUTS[reason];
    this.stop(why, message);
    if (!this.signedOut) this.#connection({ state: "stopped", why, message });
    this.signedOut ??= reason;
    this.#dialer.token = undefined;
    this.mailbox.total.unlisted = undefined;
    this.#parts.archive.clear();
  }

  /** Does what is due, and says when something will be. */
  step(): void {
    const { clock, outbox, archive } = this.#parts;
    archive.expire(clock.unix());
    const expiry = outbox.dropExpired(clock.unix());
    this.calls.expire();
    this.transients?.company.expire();
    if (this.#isWelcome) this.#tend();
    if (this.#isBackground) this.#rest();
    if (!this.#isWelcome && this.#until <= clock.now()) {
      if (this.#phase === "waiting") this.#attempt();
      else if (this.#phase === "token") this.noToken("token request timed out");
      else if (!this.isStopped) this.#leave("connection timed out");
    }
    const own = this.isStopped ? Infinity : this.#isWelcome ? this.#link.deadline() : this.#until;
    this.deadline = Math.min(own, this.calls.deadline(), outbox.deadline(clock.now()), this.transients?.company.deadline() ?? own, clock.now() + Math.min(archive.ends, expiry) - clock.unix());
  }

  get #isOpen(): boolean {
    return this.#phase === "hello" || this.#isWelcome;
  }

  get #isWelcome(): boolean {
    return this.#phase === "snapshot" || this.#isReplaying;
  }

  get #isReplaying(): boolean {
    return this.#phase === "replay" || this.#phase === "live";
  }

  #newLink(): Link {
    const write = (frame: object) => this.outputs.push({ do: "send", text: JSON.stringify(frame) });
    return new Link(this.#parts.clock, this.#saved?.useq ?? 0, write);
  }

  #connection(connection: Connection): void {
    this.connection = connection;
    this.#parts.effects.tell({ kind: "connection" });
  }

  #attempt(): void {
    const now = this.#parts.clock.now();
    if (this.connection.state !== "connecting") this.#connection({ state: "connecting" });
    this.#nextAttemptMin = now + ATTEMPT_INTERVAL_MIN_MS;
    if (this.#dialer.token !== undefined) return this.#connect();
    this.#phase = "token";
    this.#until = now + TOKEN_TIME_MAX_MS;
    this.outputs.push({ do: "token" });
  }

  #connect(): void {
    this.#phase = "connecting";
    this.#until = this.#parts.clock.now() + OPEN_TIME_MAX_MS;
    this.url = this.#dialer.url();
    this.outputs.push({ do: "connect", url: this.url });
  }

  #frame(frame: ServerFrame): void {
    switch (frame.t) {
      case "welcome":
        return this.#welcomed(frame);
      case "snap":
        return this.#snapshot(frame);
      case "ev":
        return this.#event(frame);
      case "live":
        return this.#live(frame);
      case "goaway":
        this.#link.leaveAt = this.#parts.clock.now() + frame.after_ms;
        if (frame.url) this.#dialer.hint(frame.url);
        return;
      case "typing":
      case "delta":
      case "signal":
      case "viewed":
      case "unviewed":
        return this.#transient(frame);
      case "pres":
        this.#transient(frame);
        break;
      case "err":
        if (frame.name === "banned") {
          // Not by the close code, which an invalid token shares: no other token would help.
          this.signedOut = "banned";
          return this.stop("protocol", frame.msg || "the user is banned");
        }
        if (frame.code === 401 && frame.msg?.startsWith(REVOKED)) {
          this.signedOut = "revoked";
          return this.stop("token", frame.msg);
        }
        if (frame.code === 401) this.#dialer.refused(frame.msg || frame.name);
    }
    if (frame.t && frame.id != null) this.#link.answer(frame.id, frame);
  }

  #transient(frame: Transient | Extract<ServerFrame, { t: "ev" }>): void {
    const link = this.#link;
    this.withTransients((transients) => link === this.#link && transients.take(frame));
  }

  #welcomed(frame: Welcome): void {
    const { archive, clock } = this.#parts;
    expect(this.#phase === "hello", frame);
    if (archive.user && archive.user !== frame.user) {
      return this.stop("token", `the token is for ${frame.user}, not ${archive.user}`);
    }
    expect(!frame.resumed || frame.ep === this.#saved?.ep, frame);
    // Messages that were written before the first session have no sender yet.
    if (!archive.user) for (const { to } of this.#parts.outbox.messages()) archive.touch(to);
    archive.user = frame.user;
    if (frame.now) archive.ahead = clock.unix() - frame.now;
    this.#ep = frame.ep;
    this.pushKey = frame.vapid ?? this.pushKey;
    this.pushKeys = frame.vapids ?? this.pushKeys;
    // A poll that resumes gets no `welcome` from the server, and the substitute has no features.
    if (frame.features) this.#setFeatures(frame.features);
    this.#dialer.welcome(frame.rt);
    this.#link.welcome(frame);
    // No event reports that a message or a mute has expired in a conversation that is not listed here.
    if (frame.resumed) this.mailbox.total.invalidate();
    this.#phase = frame.resumed ? "replay" : "snapshot";
  }

  #setFeatures(features: readonly Feature[]): void {
    if (features.join() === this.features.join()) return;
    this.features = features;
    this.#parts.effects.tell({ kind: "features" });
  }

  #snapshot(frame: Snapshot): void {
    expect(this.#phase === "snapshot", frame);
    // Another epoch: history was rewritten, and every number means something else.
    const isSame = !this.cursor || this.cursor.ep === this.#ep;
    if (!isSame) {
      this.calls.stop("history was restored");
      this.#parts.outbox.renumbered();
    }
    this.#syncTasks.cancel();
    this.#recovery.snapshot(this.#ep);
    this.mailbox.snapshot(frame, isSame);
    this.cursor = { ep: this.#ep, useq: frame.at };
    this.#link.reset(frame.at);
    this.#phase = "replay";
  }

  #event(event: Extract<ServerFrame, { t: "ev" }>): void {
    // None is missing.
    expect(this.#isReplaying && event.u - this.cursor!.useq <= (event.n ?? 1), event);
    const { ep, useq } = this.cursor!;
    this.#link.received = Math.max(this.#link.received, event.u);
    // Seen before: the store did not have it yet when the connection was lost.
    if (event.u <= useq) return;
    if (event.k === "head" && this.#parts.archive.get(event.conv)?.kind === "group") this.#link.wantsInline ??= true;
    this.#parts.outbox.observe(event);
    this.mailbox.apply(event);
    this.cursor = { ep, useq: event.u };
    const isCounted = event.k === "react" && this.#parts.archive.message(event.conv, event.cseq)?.counts;
    if (this.transients || this.deferred.length || isCounted) this.#transient(event);
  }

  #live(frame: Extract<ServerFrame, { t: "live" }>): void {
    if (this.#phase === "live") return;
    expect(this.#phase === "replay" && this.cursor!.useq >= frame.u, frame);
    this.#phase = "live";
    this.lastFailure = undefined;
    this.#dialer.live();
    this.#connection({ state: "live" });
  }

  /** Sends what can go out now. */
  #tend(): void {
    const link = this.#link;
    if (link.leaveAt <= this.#parts.clock.now()) {
      // A server that sends everybody away at once must not be called again at once.
      return this.#leave("the server requested a reconnect", this.#phase === "live" ? 0 : undefined);
    }
    if (!link.tend()) return this.#leave("heartbeat timed out");
    if (this.#phase === "live") {
      this.mailbox.live();
      this.#recovery.run();
      sendWrites(this.#parts, this, link);
    }
    if (this.#isReplaying) {
      this.#syncTasks.run();
      this.calls.send(link);
      this.transients?.company.send(link);
      if (this.deferred.length && this.#requestedOn !== link) {
        this.#requestedOn = link;
        this.outputs.push({ do: "transient" });
      }
      link.requestInline();
    }
    link.ack(this.#saved?.useq ?? 0);
  }

  /** In the background, the client is connected only while it has something to send. */
  #rest(): void {
    const { outbox, archive } = this.#parts;
    if (outbox.unsent().length || this.calls.size || archive.unreportedReads.size) {
      if (this.#until === Infinity) this.wake();
    } else if (this.#until < Infinity || this.#phase !== "waiting") {
      if (this.#isWelcome) this.#link.ack(this.#saved?.useq ?? 0, true);
      this.#recovery.left();
      this.#leave("the app is in the background", Infinity);
    }
  }

  /** Ends a connection that is no good, and comes back. */
  #leave(why: string, wait = this.#dialer.wait()): void {
    if (this.isStopped) return;
    this.outputs.push({ do: "disconnect" });
    this.#lost(wait, why);
  }

  #lost(wait: number, why: string): void {
    const { clock, outbox } = this.#parts;
    this.#phase = "waiting";
    const now = clock.now();
    this.#until = Math.max(now + wait, this.#nextAttemptMin);
    this.lastFailure = why;
    outbox.lost();
    this.calls.lost();
    this.transients?.company.lost();
    this.#connection({ state: "waiting", retryAt: clock.unix() + this.#until - now, why });
  }
}

/** Names a value that is no token, without its content, which can be secret. */
function describe(value: unknown): string {
  if (value == null) return String(value);
  return typeof value === "string" ? "an empty string" : `a value of type ${typeof value}`;
}

/** Ends the connection, unless the server may say this now. */
function expect(isInPlace: boolean, { t }: ServerFrame): void {
  if (!isInPlace) throw new Error(`unexpected ${t} frame`);
}
