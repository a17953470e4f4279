/** One connection, from `hello` to its end: what is on its way, acks, and whether the server is still there. */
import type { Command } from "./calls.ts";
import type { Clock } from "./clock.ts";
import type { Answer, Failure, Welcome } from "./frames.ts";

/** A server that owes an answer and says nothing for so long is asked whether it is still there … */
const QUIET_MS = 1000;
/** … and has so long to say so. */
const PONG_TIME_MAX_MS = 3000;
/** A command that is not answered for so long by a server that otherwise lives: connect anew, ask again. */
const ANSWER_TIME_MAX_MS = 30_000;
/** An ack waits so long for company, unless this many events wait for it: an eighth of the usual window. */
const ACK_DELAY_MS = 200;
const ACK_BATCH_LEN = 64;
/** Half of the usual `inflight`, so that other commands have room. */
const SENDS_IN_FLIGHT_MAX = 32;

interface Asked {
  readonly since: number;
  readonly isSend: boolean;
  readonly answer: (answer: Answer | Failure) => void;
}

export class Link {
  /** The server will close; leave then. */
  leaveAt = Infinity;
  /** The last event that came here: an ack above it would be refused. */
  declare received: number;
  /** True from the first `head` event until {@link requestInline} has sent its command. */
  declare wantsInline: boolean | undefined;
  readonly #clock: Clock;
  readonly #write: (frame: object) => void;
  readonly #asked = new Map<number, Asked>();
  #id = 0;
  #acked: number;
  #ackDue = Infinity;
  #heard: number;
  #said: number;
  #pinged: number | undefined;
  #heartbeat = Infinity;
  #inflight = 0;

  constructor(clock: Clock, useq: number, write: (frame: object) => void) {
    this.#clock = clock;
    this.#write = write;
    this.#heard = this.#said = clock.now();
    this.received = this.#acked = useq;
  }

  welcome({ hb_ms, limits }: Welcome): void {
    // A strange number must make a client neither spin nor deaf.
    this.#heartbeat = Math.min(Math.max(hb_ms, 100), 300_000);
    this.#inflight = limits?.inflight || 1;
  }

  say(frame: object): void {
    this.#said = this.#clock.now();
    this.#write(frame);
  }

  hears(): void {
    this.#heard = this.#clock.now();
    this.#pinged = undefined;
    // Not only by the timer: browsers slow the timers of hidden pages down, but not their messages.
    if (this.#heard - this.#said > this.#heartbeat / 2) this.say({});
  }

  /** A snapshot counts as acked. */
  reset(useq: number): void {
    this.received = this.#acked = useq;
  }

  get room(): number {
    return this.#inflight - this.#asked.size;
  }

  get sendRoom(): number {
    const sends = [...this.#asked.values()].filter((asked) => asked.isSend).length;
    return Math.min(this.room, SENDS_IN_FLIGHT_MAX - sends);
  }

  ask(command: Command, answer: Asked["answer"], isSend = false): void {
    const id = ++this.#id;
    this.#asked.set(id, { since: this.#clock.now(), isSend, answer });
    this.say({ ...command, id });
  }

  answer(id: number, answer: Answer | Failure): void {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    asked?.answer(answer);
  }

  ping(): void {
    if (this.#pinged !== undefined) return;
    this.ask({ t: "ping" }, () => {});
    this.#pinged = this.#clock.now();
  }

  /** Asks the server to include a large group's messages in `head` events. If it refuses, as it does over HTTP, the client fetches them. */
  requestInline(): void {
    if (!this.wantsInline || this.room <= 0) return;
    this.wantsInline = false;
    this.ask({ t: "inline" }, () => {});
  }

  /** Acks what the store has, when it is due. */
  ack(saved: number, isLast = false): void {
    const useq = Math.min(saved, this.received);
    if (useq <= this.#acked) return;
    const now = this.#clock.now();
    this.#ackDue = Math.min(this.#ackDue, now + ACK_DELAY_MS);
    if (!isLast && now < this.#ackDue && useq - this.#acked < ACK_BATCH_LEN) return;
    this.#acked = useq;
    this.#ackDue = Infinity;
    this.say({ t: "ack", u: useq });
  }

  /** Signs of life, ours and theirs. False: nobody is there. */
  tend(): boolean {
    const now = this.#clock.now();
    if (this.#pingAt() <= now) this.ping();
    if (this.#said + this.#heartbeat <= now) this.say({});
    return now < this.#deadAt();
  }

  deadline(): number {
    return Math.min(this.#pingAt(), this.#deadAt(), this.#said + this.#heartbeat, this.#ackDue, this.leaveAt);
  }

  #pingAt(): number {
    if (this.#pinged !== undefined) return Infinity;
    // The server says something every heartbeat; one may be late.
    const silent = this.#heard + this.#heartbeat * 2;
    const [oldest] = this.#asked.values();
    return oldest ? Math.min(silent, Math.max(this.#heard, oldest.since) + QUIET_MS) : silent;
  }

  #deadAt(): number {
    const [oldest] = this.#asked.values();
    return Math.min((this.#pinged ?? Infinity) + PONG_TIME_MAX_MS, (oldest?.since ?? Infinity) + ANSWER_TIME_MAX_MS);
  }
}
