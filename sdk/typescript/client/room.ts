/** One viewed room. It applies the frames that follow on, fetches what a gap has skipped, and views again on each new connection. */
import type { Viewed } from "./frames.ts";
import type { Placed } from "./messages.ts";
import { single } from "./pages.ts";
import type { Remote } from "./remote.ts";
import { RoomMessages } from "./room-messages.ts";
import type { Streams } from "./streams.ts";
import type { Connection, Refusal, RoomState } from "./types.ts";

const PAGE_LEN = 50;
/** A viewer that is more events behind starts again with the newest page. */
const CATCH_UP_MAX = 500;
/** Frames that wait for a page. A dropped one is one more gap. */
const WAITING_MAX = 256;
/** The pause after a request that has timed out, and between repairs that bring nothing. */
const RETRY_MS = 1000;
/** Timers do not take more than 2^31 ms. */
const SLEEP_MAX_MS = 3_600_000;

/** The `ok` of `view`. */
interface Admission {
  readonly eseq?: number;
  readonly viewers?: number;
  readonly name?: string;
}

export class Room {
  readonly #conv: string;
  readonly #remote: Remote;
  readonly #streams: Streams;
  readonly #changed: () => void;
  readonly #messages: RoomMessages;
  #state: RoomState | undefined;
  #admission: Admission = {};
  #error: Error | undefined;
  /** The connection on which the server has confirmed the view. */
  #viewedOn: Connection | undefined;
  /** The messages include every event up to here. `undefined`: the newest page is due. */
  #eseq: number | undefined;
  /** The newest event that is known to exist. */
  #wanted = 0;
  #waiting: Viewed[] = [];
  /** The end of the latest request. They go one at a time, so that no page is applied after a later frame. */
  #turn: Promise<unknown> = Promise.resolve();
  #requests = 0;
  #retry: ReturnType<typeof setTimeout> | undefined;
  #expiry: ReturnType<typeof setTimeout> | undefined;

  constructor(conv: string, remote: Remote, streams: Streams, changed: () => void) {
    this.#conv = conv;
    this.#remote = remote;
    this.#streams = streams;
    this.#changed = changed;
    this.#messages = new RoomMessages((wire) => single(remote.state, conv, wire));
  }

  get state(): RoomState {
    this.#state ??= {
      status: this.#error ? "ended" : this.#isCurrent ? "live" : "catching-up",
      name: this.#admission.name ?? "",
      viewers: this.#admission.viewers ?? 0,
      messages: this.#messages.list.map((message) => this.#streams.apply(this.#conv, message)),
      hasOlder: !this.#error && this.#messages.hasOlder,
      ...(this.#error && { error: this.#error }),
    };
    return this.#state;
  }

  get isEnded(): boolean {
    return this.#error !== undefined;
  }

  message(cseq: number): Placed | undefined {
    return this.#messages.list.find((message) => message.cseq === cseq);
  }

  /** Resolves when the view is on and the newest messages are here. */
  async open(): Promise<void> {
    await this.#inTurn(() => this.#catchUp());
    if (this.#error) throw this.#error;
  }

  async loadOlder(): Promise<boolean> {
    await this.#inTurn(async () => {
      if (!this.state.hasOlder) return;
      const page = await this.#remote.ask<"page">({ t: "hist", conv: this.#conv, before: this.#messages.first, limit: PAGE_LEN });
      if (!this.#error) this.#messages.prepend(page);
    });
    return this.state.hasOlder;
  }

  take(frame: Viewed): void {
    this.#waiting = [...this.#waiting.slice(1 - WAITING_MAX), frame];
    this.update();
  }

  /** The messages stay readable, except after a sign-out. */
  end(error: Error): void {
    this.#error ??= error;
    if (this.#remote.state.session.signedOut) this.#messages.reset({ msgs: [] });
    this.update();
  }

  /** Resolves when no request of this room is pending any more. */
  close(): Promise<unknown> {
    this.#messages.reset({ msgs: [] });
    this.end(new Error("the view was closed"));
    return this.#turn;
  }

  /** Call this after everything that can change the state. It starts whatever is due. */
  update(): void {
    if (!this.#requests) this.#applyWaiting();
    const { clock, session } = this.#remote.state;
    clearTimeout(this.#expiry);
    const wait = this.#messages.expire(clock.unix()) - clock.unix();
    if (wait < Infinity && !session.isStopped) this.#expiry = setTimeout(() => this.update(), Math.min(wait, SLEEP_MAX_MS));
    if (this.#error) clearTimeout(this.#retry);
    else if (!this.#isCurrent && !this.#requests && !this.#retry && session.connection.state === "live") void this.#repair();
    this.#state = undefined;
    this.#changed();
  }

  get #isCurrent(): boolean {
    return this.#viewedOn === this.#remote.state.session.connection && this.#eseq !== undefined && this.#eseq >= this.#wanted;
  }

  #applyWaiting(): void {
    for (const { since, eseq, msgs } of this.#waiting.splice(0)) {
      this.#wanted = Math.max(this.#wanted, eseq);
      if (this.#error || this.#eseq === undefined || since > this.#eseq || eseq <= this.#eseq) continue;
      this.#eseq = eseq;
      this.#messages.merge(msgs);
    }
  }

  #repair(): Promise<void> {
    return this.#inTurn(async () => {
      const [viewedOn, eseq] = [this.#viewedOn, this.#eseq];
      try {
        await this.#catchUp();
      } catch (error) {
        if ((error as Partial<Refusal>).temporary === false) this.#error ??= error as Error;
      }
      if (viewedOn !== this.#viewedOn || eseq !== this.#eseq) return;
      this.#retry = setTimeout(() => {
        this.#retry = undefined;
        this.update();
      }, RETRY_MS);
    });
  }

  /** One step towards the newest event. */
  async #catchUp(): Promise<void> {
    const conv = this.#conv;
    if (!this.#error && this.#viewedOn !== this.#remote.state.session.connection) await this.#view();
    if (this.#error || this.#isCurrent) return;
    const [since, wanted] = [this.#eseq, this.#wanted];
    const isNear = since !== undefined && wanted - since <= CATCH_UP_MAX;
    const page = await this.#remote.ask<"page">({ t: "hist", conv, ...(isNear ? { since, limit: 2 * PAGE_LEN } : { limit: PAGE_LEN }) });
    if (this.#error) return;
    if (isNear) this.#messages.merge(page.msgs);
    else this.#messages.reset(page);
    this.#eseq = isNear ? Math.max(since, page.eseq ?? 0) : wanted;
  }

  async #view(): Promise<void> {
    const { session } = this.#remote.state;
    const before = session.connection;
    this.#admission = (await this.#remote.ask<"ok">({ t: "view", conv: this.#conv, on: true })) as Admission;
    // Otherwise the response may be from a connection that has ended since, and the view is repeated.
    if (before.state === "live") this.#viewedOn = before;
    this.#wanted = this.#admission.eseq ?? 0;
    // A restore has rewritten history.
    if (this.#wanted < (this.#eseq ?? 0)) this.#eseq = undefined;
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    this.#requests++;
    const done = this.#turn.then(work).finally(() => {
      this.#requests--;
      this.update();
    });
    this.#turn = done.catch(() => {});
    return done;
  }
}
