/**
 * Messages that the server has not confirmed: what goes out next, in which order, and when again.
 *
 * Those to one conversation arrive in the order in which they were written, through any refusal: each names the unanswered one before it as `after`.
 */
import type { Archive } from "./archive.ts";
import { refusal } from "./calls.ts";
import { backoff, type Clock } from "./clock.ts";
import type { Effects } from "./effects.ts";
import type { Failure } from "./frames.ts";
import type { SendDelay } from "./types.ts";

/** A message is not sent again by itself when it is older: servers know a `mid` for 35 days, and clocks differ. */
export const RESEND_AGE_MAX_MS = 30 * 24 * 60 * 60 * 1000;
/** Failed ones included: some hours of writing without a network. */
export const OUTBOX_LEN_MAX = 1000;

export interface Entry {
  /** Its place in the order. */
  readonly n: number;
  readonly mid: string;
  /** `user:NAME`, also when the conversation has an id by now, or the id of a group. */
  readonly to: string;
  /** JSON text: the server compares a repeat byte for byte. */
  readonly body: string;
  readonly ts: number;
  readonly re?: number | undefined;
  readonly files?: readonly string[] | undefined;
  /** It is confirmed, and stays until its event comes. */
  readonly cseq?: number;
  /** It is given up. */
  readonly error?: string;
}

/** Where the server stored a message. */
export interface Receipt {
  readonly conv: string;
  readonly cseq: number;
  readonly ts: number;
}

/** How sending a message ended. */
export type Outcome = Receipt | Error;

interface Hold {
  until: number;
  tries: number;
}

export class Outbox {
  readonly #archive: Archive;
  readonly #effects: Effects;
  /** In their order. */
  readonly #entries = new Map<string, Entry>();
  /** On their way, each with the `mid` that it named as `after`. */
  readonly #flying = new Map<string, string | undefined>();
  /** They wait for the one before them to go again. */
  readonly #refused = new Set<string>();
  /** By target, and `""` for all of them: not before this time. */
  readonly #holds = new Map<string, Hold>();
  /** The ends of the pauses that the server requested, keyed like `#holds`. Neither a reconnect nor another response shortens them. */
  readonly #pauses = new Map<string, number>();
  /** The latest temporary refusal of each message that has no outcome yet. */
  readonly #delays = new Map<string, SendDelay>();
  /** Each is called when a message is stored or has failed. */
  readonly observers = new Set<(mid: string, outcome: Outcome) => void>();
  /** Changes that have no answer yet: of which conversation, and behind which place. Later messages there wait for them. */
  readonly changes = new Set<readonly [conv: string, n: number]>();
  /** Why messages that were being sent are gone, after {@link discardAll}. */
  discarded: Error | undefined;
  #saved: number;
  newest = 0;

  constructor(archive: Archive, effects: Effects, kept: readonly Entry[]) {
    this.#archive = archive;
    this.#effects = effects;
    for (const entry of [...kept].sort((a, b) => a.n - b.n)) {
      this.#entries.set(entry.mid, entry);
      this.newest = entry.n;
    }
    this.#saved = this.newest;
  }

  get(mid: string): Entry | undefined {
    return this.#entries.get(mid);
  }

  all(): Entry[] {
    return [...this.#entries.values()];
  }

  /** The messages that have no outcome yet. */
  unsent(): Entry[] {
    return this.all().filter(isOpen);
  }

  /** The temporary refusal that delays the messages to this conversation the longest. A 429 delays all conversations. */
  delay(conv: string): SendDelay | undefined {
    const id = this.#archive.resolve(conv);
    const applies = (mid: string, { code }: SendDelay) => code === 429 || this.#archive.resolve(this.#entries.get(mid)?.to ?? "") === id;
    const delays = [...this.#delays].flatMap(([mid, delay]) => (applies(mid, delay) ? [delay] : []));
    return delays.sort((a, b) => b.retryAt - a.retryAt)[0];
  }

  add(message: Omit<Entry, "n">): Entry {
    if (this.#entries.size >= OUTBOX_LEN_MAX) throw new Error("the outbox is full");
    const entry = { ...message, n: ++this.newest };
    this.#keep(entry);
    return entry;
  }

  remove(mid: string): void {
    const entry = this.#land(mid);
    if (!entry) return;
    this.#entries.delete(mid);
    this.#refused.delete(mid);
    this.#effects.write(`o/${mid}`, undefined);
    this.#archive.touch(entry.to);
  }

  /** Empties the outbox. Whoever waits for a message gets `error`. */
  discardAll(error: Error): void {
    for (const entry of this.all()) {
      this.remove(entry.mid);
      if (!isOpen(entry)) continue;
      this.discarded = error;
      this.#finish(entry.mid, error);
    }
  }

  /** Everything up to this place is in the store and may go out. */
  saved(n: number): void {
    this.#saved = n;
  }

  /** The connection is gone: what was not answered goes out again. */
  lost(): void {
    this.#flying.clear();
    this.#refused.clear();
    this.#holds.clear();
  }

  /** Gives up what is too old. */
  expire(unix: number): void {
    for (const entry of this.all()) {
      const isOld = isOpen(entry) && !this.#flying.has(entry.mid) && unix - entry.ts > RESEND_AGE_MAX_MS;
      if (isOld) this.#fail(entry, new Error("older than 30 days; it may have arrived"));
    }
  }

  /** What goes out now: at most `room`, each with the unanswered one before it. */
  next(now: number, room: number): { entry: Entry; after: string | undefined }[] {
    const batch: { entry: Entry; after: string | undefined }[] = [];
    const before = new Map<string, { mid: string; goes: boolean }>();
    const blocked = new Set<string>();
    for (const [key, until] of this.#pauses) if (until <= now) this.#pauses.delete(key);
    if (this.#isHeld("", now)) return batch;
    for (const entry of this.#entries.values()) {
      if (batch.length >= room) break;
      const { mid, to } = entry;
      if (!isOpen(entry)) continue;
      const last = before.get(to);
      if (this.#flying.has(mid)) {
        before.set(to, { mid, goes: false });
        continue;
      }
      // Refused for its predecessor's sake, it goes again with it or after it.
      const waits = this.#refused.has(mid) && last && !last.goes;
      if (waits || blocked.has(to) || entry.n > this.#saved || this.#isHeld(to, now) || this.#isBehindChange(entry)) {
        blocked.add(to);
        continue;
      }
      this.#refused.delete(mid);
      this.#flying.set(mid, last?.mid);
      batch.push({ entry, after: last?.mid });
      before.set(to, { mid, goes: true });
    }
    return batch;
  }

  /** It is durable at the server. */
  accepted(mid: string, receipt: Receipt): void {
    const entry = this.#land(mid);
    if (!entry) return;
    this.#holds.delete(entry.to);
    this.#holds.delete("");
    this.#keep({ ...entry, cseq: receipt.cseq, ts: receipt.ts });
    this.#finish(mid, receipt);
    if (isUnlisted(this.#archive, entry.to)) this.remove(mid);
  }

  /** The message is stored, and its conversation already includes it. */
  arrived(mid: string, receipt: Receipt): void {
    this.remove(mid);
    this.#finish(mid, receipt);
  }

  /** The server said no: for now, or for good. */
  refused(mid: string, why: Failure, clock: Clock): void {
    const after = this.#flying.get(mid);
    const entry = this.#land(mid);
    if (!entry) return;
    if (!why.temp) return this.#fail(entry, refusal(why));
    this.#refused.add(mid);
    // What becomes of its predecessor decides about it: one that is gone is not named again.
    if (why.name === "out_of_order" && after) return;
    const key = why.code === 429 ? "" : entry.to;
    const hold = this.#holds.get(key) ?? { until: 0, tries: 0 };
    const now = clock.now();
    // A pipeline that is refused as a whole counts as one failure.
    const wait = hold.until > now ? 0 : backoff(hold.tries++, clock);
    hold.until = Math.max(hold.until, now + Math.max(wait, why.retry_ms ?? 0));
    this.#holds.set(key, hold);
    if (why.retry_ms) this.#pauses.set(key, Math.max(this.#pauses.get(key) ?? 0, now + why.retry_ms));
    const retryAt = clock.unix() + this.#heldUntil(key) - now;
    this.#delays.set(mid, { code: why.code, reason: why.name, message: why.msg || why.name, retryAt });
    this.#effects.tell({ kind: "delay" });
  }

  /** What was confirmed there up to this number is shown, or is history. Without a target: what was confirmed anywhere. */
  settle(to?: string, upto = Infinity): void {
    for (const entry of this.all()) {
      if (entry.cseq && entry.cseq <= upto && (to ?? entry.to) === entry.to) this.remove(entry.mid);
    }
  }

  /** When something that is held may go again. */
  deadline(now: number): number {
    const ends = [...this.#holds.keys(), ...this.#pauses.keys()].map((key) => this.#heldUntil(key));
    return Math.min(...ends.filter((until) => until > now));
  }

  #fail(entry: Entry, error: Error): void {
    this.#keep({ ...entry, error: error.message });
    this.#finish(entry.mid, error);
  }

  #finish(mid: string, outcome: Outcome): void {
    if (this.#delays.delete(mid)) this.#effects.tell({ kind: "delay" });
    for (const observer of this.observers) observer(mid, outcome);
  }

  #land(mid: string): Entry | undefined {
    this.#flying.delete(mid);
    return this.#entries.get(mid);
  }

  #keep(entry: Entry): void {
    this.#entries.set(entry.mid, entry);
    this.#effects.write(`o/${entry.mid}`, entry);
    this.#archive.touch(entry.to);
  }

  #isBehindChange(entry: Entry): boolean {
    return [...this.changes].some(([conv, n]) => entry.n > n && this.#archive.resolve(conv) === this.#archive.resolve(entry.to));
  }

  #isHeld(to: string, now: number): boolean {
    return this.#heldUntil(to) > now;
  }

  #heldUntil(key: string): number {
    return Math.max(this.#holds.get(key)?.until ?? 0, this.#pauses.get(key) ?? 0);
  }
}

/** Whether this is a conversation that has left the list, or is not in it yet. A message to it may never get its event. */
export function isUnlisted(archive: Archive, to: string): boolean {
  return !to.startsWith("user:") && !archive.get(to);
}

function isOpen(entry: Entry): boolean {
  return !entry.cseq && !entry.error;
}
