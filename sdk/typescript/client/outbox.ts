/**
 * Every write that the server has not confirmed: what goes out next, in which order, and when again.
 *
 * Each conversation is one queue, which keeps its order through any refusal. Messages are pipelined, and each names the unanswered one before
 * it as `after`. A change has no such field, so it goes alone: after everything before it has an outcome, and before anything behind it.
 */
import type { Archive } from "./archive.ts";
import { refusal } from "./calls.ts";
import { backoff, type Clock } from "./clock.ts";
import { Copies } from "./copies.ts";
import type { Effects } from "./effects.ts";
import type { Event, Failure } from "./frames.ts";
import { hashOf } from "./hash.ts";
import { Releases } from "./releases.ts";
import type { Body, PendingChange, SendDelay, UploadProgress } from "./types.ts";
import { uuid } from "./uuid.ts";
import { BYTES_KEY, type Cancelled, type ChangeEntry, type Entry, entryKey, HASH_SUFFIX, interleave, isMessage, isOpen, type MessageEntry, needsUpload, OWN, queueOf, RESEND_AGE_MAX_MS, type Stored, type Upload, wireBody } from "./writes.ts";

/** Failed ones included: some hours of writing without a network. */
export const OUTBOX_LEN_MAX = 1000;
/** The server removes an unattached file after 24 hours. */
const UPLOAD_AGE_MAX_MS = 23 * 60 * 60 * 1000;

/** The changes that decide who reads the messages behind them, and for how long. */
const GUARDS: Readonly<Record<string, string>> = { timer: "the change of the timer", remove: "the removal of a member" };

/** Where the server stored a message. */
export interface Receipt {
  readonly conv: string;
  readonly cseq: number;
  readonly ts: number;
  /** Only if the outbox has put file IDs into it. */
  readonly body?: Body;
}

/** How a write ended. A change has only the conversation that its answer names, if any. */
export type Outcome = Receipt | { readonly conv: string | undefined } | Error;

/** A write that goes out now, with the unanswered message before it. */
export interface Outgoing {
  readonly entry: Entry;
  readonly after: string | undefined;
  /** `retry`: the server may have applied it before. */
  readonly attempt: "first" | "retry";
}

interface Uploading {
  readonly ending: AbortController;
  progress?: UploadProgress;
}

interface Hold {
  until: number;
  tries: number;
}

export class Outbox {
  declare readonly releases: Releases;
  declare readonly copies: Copies;
  readonly #archive: Archive;
  readonly #effects: Effects;
  readonly #clock: Clock;
  /** In their order. */
  readonly #entries = new Map<string, Entry>();
  readonly #cancelled = new Map<string, Cancelled>();
  /** The files of the messages, by their local IDs. One that comes from the store has the hash with which it was stored. */
  readonly #files = new Map<string, { readonly blob: Blob; readonly hash?: unknown }>();
  /** The messages whose files are being uploaded. Unlike commands, uploads outlast the connection. */
  readonly #uploading = new Map<string, Uploading>();
  /** On their way, each with the `mid` that it named as `after`. */
  readonly #flying = new Map<string, string | undefined>();
  /** Written by this client, and never sent. */
  readonly #untried = new Set<string>();
  /** They wait for the one before them to go again. */
  readonly #refused = new Set<string>();
  /** By target, and `""` for all of them: not before this time. */
  readonly #holds = new Map<string, Hold>();
  /** The ends of the pauses that the server requested, keyed like `#holds`. Neither a reconnect nor another response shortens them. */
  readonly #pauses = new Map<string, number>();
  /** The latest temporary refusal of each write that has no outcome yet, with the key of its hold. */
  readonly #delays = new Map<string, { readonly key: string; readonly delay: SendDelay }>();
  /** The result of {@link changes}, until it is out of date. */
  #changes: readonly PendingChange[] | undefined;
  /** Each is called when a write has its outcome. It returns whether a caller receives that outcome. */
  readonly observers = new Set<(mid: string, outcome: Outcome) => boolean>();
  /** Why writes that were being sent are gone, after {@link discardAll}. */
  declare discarded: Error | undefined;
  /** Nothing goes out. */
  isPaused = false;
  /** The writes that wait for the store, each with the value of {@link edits} that the store must reach. */
  readonly #unsaved = new Map<string, number>();
  #edits = 0;
  #newest = 0;

  constructor(archive: Archive, effects: Effects, clock: Clock) {
    this.#archive = archive;
    this.#effects = effects;
    this.#clock = clock;
    this.releases = new Releases(effects);
    this.copies = new Copies(archive, effects, clock);
  }

  /** Takes in what the store has of an outbox: this tab's own at the start, and later that of each tab that closes. */
  restore(records: readonly (readonly [key: string, value: unknown])[]): void {
    this.releases.restore(records);
    this.copies.restore(records);
    const stored = queueOf(records);
    const locals = new Set(stored.flatMap((entry) => uploadsOf(entry).map(({ local }) => BYTES_KEY + local)));
    const files = new Map(records.filter(([key]) => key.startsWith(BYTES_KEY)));
    for (const [key, bytes] of files) {
      if (locals.has(key)) this.#files.set(key.slice(BYTES_KEY.length), { blob: bytes instanceof Blob ? bytes : new Blob([bytes as ArrayBuffer]), hash: files.get(key + HASH_SUFFIX) });
      else if (!locals.has(key.replace(HASH_SUFFIX, ""))) this.#effects.write(key, undefined);
    }
    for (const entry of stored) if ("isCancelled" in entry) this.#cancelled.set(entry.mid, entry);
    const merged = interleave(this.all(), stored.filter((entry): entry is Entry => !("isCancelled" in entry)));
    this.#entries.clear();
    for (const entry of merged) this.#keep({ ...entry, n: ++this.#newest });
    for (const entry of stored) this.#reconcile(entry);
  }

  get(mid: string): Entry | undefined {
    return this.#entries.get(mid);
  }

  all(): Entry[] {
    return [...this.#entries.values()];
  }

  messages(): MessageEntry[] {
    return this.all().filter(isMessage);
  }

  /** The same array until it changes. */
  changes(): readonly PendingChange[] {
    this.#changes ??= this.all().flatMap((entry) => (isMessage(entry) ? [] : [this.#describe(entry)]));
    return this.#changes;
  }

  /** The writes that have no outcome yet. */
  unsent(): Entry[] {
    return this.all().filter(isOpen);
  }

  file(local: string): Blob | undefined {
    return this.#files.get(local)?.blob;
  }

  /** Whether these bytes of a {@link file} are the ones that were queued. */
  isIntact(local: string, bytes: ArrayBuffer): boolean {
    const hash = this.#files.get(local)?.hash;
    return hash === undefined || hash === hashOf(bytes);
  }

  /** The upload that {@link next} has started. `ending` aborts when it is no longer wanted, and whoever uploads sets `progress`. */
  upload(mid: string): Uploading | undefined {
    return this.#uploading.get(mid);
  }

  /** The temporary refusal that delays the writes to this conversation the longest. A message's 429 delays all, except in slow mode. */
  delay(conv: string): SendDelay | undefined {
    const id = this.#archive.resolve(conv);
    const delays = [...this.#delays.values()].filter(({ key }) => !key || this.#archive.resolve(key) === id);
    return delays.map(({ delay }) => delay).sort((a, b) => b.retryAt - a.retryAt)[0];
  }

  /** `files` has the bytes of a message's `uploads`. */
  add<T extends Omit<MessageEntry, "n"> | Omit<ChangeEntry, "n">>(write: T, files?: ReadonlyMap<string, Blob>): T & { n: number } {
    if (this.#entries.size >= OUTBOX_LEN_MAX) throw new Error("the outbox is full");
    for (const [local, blob] of files ?? []) {
      this.#files.set(local, { blob });
      this.#effects.write(BYTES_KEY + local, blob);
    }
    if ("command" in write) this.copies.observe({ ...write.command, k: write.command.t });
    return this.#append(write);
  }

  /** Puts messages that a restore has lost before all other writes, even if the outbox is full. */
  prepend(messages: readonly Omit<MessageEntry, "n">[]): void {
    for (const { mid } of messages) this.remove(mid);
    const later = this.all();
    let n = (later[0]?.n ?? 0) - messages.length;
    this.#entries.clear();
    for (const message of messages) {
      // After a crash, its copy would pass for a survivor under the old number.
      this.#unsaved.set(message.mid, ++this.#edits);
      this.#keep({ ...message, n: n++ });
    }
    for (const entry of later) this.#entries.set(entry.mid, entry);
  }

  /** Keeps the copies current. It takes every event, also of a conversation that is not listed. */
  observe(event: Event): void {
    if (event.k !== "msg") return this.copies.observe(event);
    if (event.mid && event.from === this.#archive.user) this.#copy(this.get(event.mid), event);
    this.copies.seen(event, "event");
  }

  /** Sends a failed message again under a new ID. Its files are uploaded again. */
  retry(mid: string): void {
    const entry = this.get(mid);
    if (!entry?.error) return;
    const { error: _, exp: __, ...message } = entry;
    this.#drop(entry);
    const ts = this.#clock.unix();
    this.#append({ ...message, mid: uuid(ts), ts });
  }

  /** Withdraws a message that has no outcome yet, or a change that is not on its way. Returns whether there was one. */
  cancel(mid: string): boolean {
    const entry = this.get(mid);
    if (!entry || !isOpen(entry) || (!isMessage(entry) && this.#flying.has(mid))) return false;
    const error = Object.assign(new Error("the message was cancelled"), { name: "AbortError" });
    if (!isMessage(entry)) {
      this.#fail(entry, error);
      return true;
    }
    this.#release(entry);
    this.remove(mid);
    this.#finish(mid, error);
    const cancelled: Cancelled = { n: entry.n, mid, to: entry.to, ts: this.#clock.unix(), isCancelled: true };
    this.#cancelled.set(mid, cancelled);
    this.#effects.write(entryKey(cancelled), cancelled);
    return true;
  }

  remove(mid: string): void {
    const entry = this.get(mid);
    if (!entry) return;
    this.#drop(entry);
    for (const { local } of uploadsOf(entry)) {
      this.#files.delete(local);
      for (const key of [local, local + HASH_SUFFIX]) this.#effects.write(BYTES_KEY + key, undefined);
    }
  }

  /** Empties the outbox. Whoever waits for a write gets `error`. */
  discardAll(error: Error): void {
    this.#cancelled.clear();
    for (const copy of this.copies.all()) this.copies.drop(copy);
    for (const entry of this.all()) {
      this.remove(entry.mid);
      if (!isOpen(entry)) continue;
      this.discarded = error;
      this.#finish(entry.mid, error);
    }
  }

  /** Read it before a write to the store, and pass it to {@link saved} afterwards. */
  get edits(): number {
    return this.#edits;
  }

  /** The place of the newest write. */
  get newest(): number {
    return this.#newest;
  }

  saved(edits: number): void {
    for (const [mid, edit] of this.#unsaved) if (edit <= edits) this.#unsaved.delete(mid);
  }

  /** The connection is gone: what was not answered goes out again. */
  lost(): void {
    this.#flying.clear();
    this.#refused.clear();
    this.#holds.clear();
  }

  /** The client has stopped. */
  stop(): void {
    for (const mid of this.#uploading.keys()) this.#endUpload(mid);
  }

  /** A restore has rewritten history, so a change could hit another message than the user meant. */
  renumbered(): void {
    for (const entry of this.all()) {
      if (!isMessage(entry) && (entry.command["cseq"] ?? entry.command["upto"])) this.#fail(entry, new Error("history was restored"));
    }
  }

  /** Fails what is too old. */
  expire(unix: number): void {
    for (const entry of this.#entries.values()) {
      const isOld = isOpen(entry) && !this.#flying.has(entry.mid) && unix - entry.ts > RESEND_AGE_MAX_MS;
      if (isOld) this.#fail(entry, new Error("older than 30 days; it may have arrived"));
    }
  }

  /** Forgets the copies and the lost messages whose time is up. Returns when that of the next such message is. */
  dropExpired(unix: number): number {
    this.copies.expire(unix);
    let next = Infinity;
    for (const { mid, exp = Infinity } of this.messages()) {
      if (exp <= unix) this.remove(mid);
      else next = Math.min(next, exp);
    }
    return next;
  }

  /** What goes out now: at most `room`. `isReady` can keep a change back, and with it the rest of its queue. */
  next(now: number, room: number, isReady: (change: ChangeEntry) => boolean): Outgoing[] {
    const batch: Outgoing[] = [];
    const before = new Map<string, { mid: string; goes: boolean }>();
    // Lost messages go first.
    const blocked = new Set(this.copies.suspects().flatMap(({ conv, to }) => [conv, to]));
    for (const [key, until] of this.#pauses) if (until <= now) this.#pauses.delete(key);
    for (const entry of this.#entries.values()) {
      if (batch.length >= room || this.isPaused) break;
      const { mid, to } = entry;
      const queue = this.#archive.resolve(to);
      if (!isOpen(entry) || blocked.has(queue)) continue;
      const last = before.get(queue);
      const isAway = this.#flying.has(mid) || this.#uploading.has(mid);
      // Refused for its predecessor's sake, a message goes again with it or after it.
      const waits = (): boolean => (isMessage(entry) ? (this.#refused.has(mid) && !!last && !last.goes) || this.#isHeld("", now) : !!last || !isReady(entry));
      const goes = !isAway && !this.#unsaved.has(mid) && !this.#isHeld(to, now) && !waits();
      if (!(isAway || goes) || !isMessage(entry) || needsUpload(entry)) blocked.add(queue);
      before.set(queue, { mid, goes });
      if (!goes) continue;
      this.#refused.delete(mid);
      if (needsUpload(entry)) this.#uploading.set(mid, { ending: new AbortController() });
      else this.#flying.set(mid, last?.mid);
      batch.push({ entry, after: last?.mid, attempt: this.#untried.delete(mid) ? "first" : "retry" });
    }
    return batch;
  }

  /** Records how far the files of a message have got. The upload ends with the last one. */
  uploaded(entry: MessageEntry): void {
    // A repeat must have the same files, so the message waits until the store has their IDs.
    this.#unsaved.set(entry.mid, ++this.#edits);
    this.#keep(entry);
    if (!needsUpload(entry)) this.#endUpload(entry.mid);
  }

  /** A message is durable at the server. */
  accepted(mid: string, receipt: Receipt): void {
    const entry = this.#land(mid);
    if (!entry || !isMessage(entry)) return this.arrived(mid, receipt);
    this.#holds.delete(entry.to);
    this.#holds.delete("");
    this.#copy(entry, receipt);
    this.#keep({ ...entry, cseq: receipt.cseq, ts: receipt.ts });
    this.#finish(mid, withBody(receipt, entry));
    if (isUnlisted(this.#archive, entry.to)) this.remove(mid);
  }

  /** The message is stored, and its conversation already includes it. */
  arrived(mid: string, receipt: Receipt): void {
    const entry = this.get(mid);
    this.#copy(entry, receipt);
    this.remove(mid);
    this.#finish(mid, withBody(receipt, entry));
    const cancelled = this.#forget(mid);
    const ts = this.#clock.unix();
    if (cancelled) this.#append({ mid: uuid(ts), to: cancelled.to, ts, command: { t: "del", conv: receipt.conv, cseq: receipt.cseq } });
  }

  /** The server has made a change. */
  done({ mid, to }: ChangeEntry, conv?: string): void {
    this.#holds.delete(to);
    this.remove(mid);
    this.#finish(mid, { conv });
    this.#effects.tell({ kind: "confirmed", mid, created: conv });
  }

  /** The server said no to a write or to its upload: for now, or for good. */
  refused(mid: string, why: Omit<Failure, "t">): void {
    const [after, isUpload] = [this.#flying.get(mid), this.#uploading.has(mid)];
    const entry = this.#land(mid);
    if (!entry) return;
    if (why.code === 404 && this.#expireUploads(entry)) return;
    if (!why.temp) return this.#fail(entry, refusal(why));
    this.#refused.add(mid);
    // What becomes of its predecessor decides about it: one that is gone is not named again.
    if (why.name === "out_of_order" && after) return;
    // The rules of a conversation that is not listed are unknown.
    const isSlowMode = this.#archive.get(this.#archive.resolve(entry.to))?.rules?.slow_ms || why.msg?.includes("slow mode");
    const key = why.code === 429 && isMessage(entry) && !isUpload && !isSlowMode ? "" : entry.to;
    const hold = this.#holds.get(key) ?? { until: 0, tries: 0 };
    const clock = this.#clock;
    const now = clock.now();
    // A pipeline that is refused as a whole counts as one failure.
    const wait = hold.until > now ? 0 : backoff(hold.tries++, clock);
    hold.until = Math.max(hold.until, now + Math.max(wait, why.retry_ms ?? 0));
    this.#holds.set(key, hold);
    if (why.retry_ms) this.#pauses.set(key, Math.max(this.#pauses.get(key) ?? 0, now + why.retry_ms));
    const retryAt = clock.unix() + this.#heldUntil(key) - now;
    this.#delays.set(mid, { key, delay: { code: why.code, reason: why.name, message: why.msg || why.name, retryAt } });
    this.#effects.tell({ kind: "delay" });
  }

  /** The conversation's rules or the user's role have changed, so its slow mode may be over. */
  resume(to: string): void {
    this.#holds.delete(to);
    this.#pauses.delete(to);
  }

  /** Ends a write for good, whatever kind of error this is. */
  fail(mid: string, error: Error): void {
    const entry = this.#land(mid);
    if (entry) this.#fail(entry, error);
  }

  /** What was confirmed there up to this number is shown, or is history. Without a target: what was confirmed anywhere. */
  settle(to?: string, upto = Infinity): void {
    for (const entry of this.#entries.values()) {
      if (entry.cseq && entry.cseq <= upto && (to ?? entry.to) === entry.to) this.remove(entry.mid);
    }
  }

  /** When something that is held may go again. */
  deadline(now: number): number {
    const ends = [...this.#holds.keys(), ...this.#pauses.keys()].map((key) => this.#heldUntil(key));
    return Math.min(...ends.filter((until) => until > now));
  }

  /** A stored message may have arrived, and be here already. */
  #reconcile({ mid, to, ts, ...entry }: Stored): void {
    const conv = this.#archive.resolve(to);
    const here = this.#archive.list(conv).find((message) => message.mid === mid);
    if (here) this.arrived(mid, { conv, cseq: here.cseq, ts: here.ts });
    // Earlier releases kept confirmed messages to a group that the user had left.
    else if ("cseq" in entry && entry.cseq && isUnlisted(this.#archive, to)) this.remove(mid);
    else if (this.#clock.unix() - ts > RESEND_AGE_MAX_MS) this.#forget(mid);
  }

  #copy(entry: Entry | undefined, receipt: Receipt): void {
    if (entry && isMessage(entry)) this.copies.add(entry, receipt);
  }

  #forget(mid: string): Cancelled | undefined {
    const cancelled = this.#cancelled.get(mid);
    if (cancelled) this.#effects.write(entryKey(cancelled), undefined);
    this.#cancelled.delete(mid);
    return cancelled;
  }

  /** Forgets the uploads that the server has removed by now, so that they are repeated. Returns whether there were any. */
  #expireUploads(entry: Entry): boolean {
    const isOld = ({ reserved }: Upload): boolean => !!reserved && this.#clock.unix() - reserved.at > UPLOAD_AGE_MAX_MS;
    if (!isMessage(entry) || !entry.uploads?.some(isOld)) return false;
    this.#keep({ ...entry, uploads: entry.uploads.map((upload) => (isOld(upload) ? { ...upload, reserved: undefined, type: undefined } : upload)) });
    return true;
  }

  /** Frees the upload slots of a message that is not going to be sent. Returns it without them. */
  #release(entry: MessageEntry): MessageEntry {
    const uploads = entry.uploads?.map(({ reserved, type: _, ...upload }) => {
      if (reserved) this.releases.add(reserved);
      return upload;
    });
    return uploads ? { ...entry, uploads } : entry;
  }

  /** The messages behind a failed guard, and the rest of an album, fail in the same write to the store, so that no restart can send them. */
  #fail(entry: Entry, error: Error): void {
    if (isMessage(entry)) {
      this.#land(entry.mid);
      this.#keep({ ...this.#release(entry), error: error.message });
      this.#finish(entry.mid, error);
    } else {
      this.remove(entry.mid);
      if (!this.#finish(entry.mid, error)) this.#effects.tell({ kind: "refused", mid: entry.mid, change: this.#describe(entry), error });
    }
    const guard = !isMessage(entry) && GUARDS[entry.command.t];
    const queue = this.#archive.resolve(entry.to);
    const isBehind = (other: Entry): boolean => other.n > entry.n && isOpen(other) && !this.#flying.has(other.mid) && this.#archive.resolve(other.to) === queue;
    for (const message of this.messages().filter(isBehind)) {
      if (guard) this.#fail(message, new Error(`${guard} failed: ${error.message}`, { cause: error }));
      else if (entry.album && message.album === entry.album) this.#fail(message, error);
    }
  }

  /** Returns whether a caller receives the outcome. */
  #finish(mid: string, outcome: Outcome): boolean {
    if (this.#delays.delete(mid)) this.#effects.tell({ kind: "delay" });
    return [...this.observers].filter((observer) => observer(mid, outcome)).length > 0;
  }

  #land(mid: string): Entry | undefined {
    this.#flying.delete(mid);
    this.#endUpload(mid);
    return this.#entries.get(mid);
  }

  #endUpload(mid: string): void {
    this.#uploading.get(mid)?.ending.abort();
    if (this.#uploading.delete(mid)) this.#effects.tell({ kind: "progress", mid });
  }

  #append<T extends Omit<MessageEntry, "n"> | Omit<ChangeEntry, "n">>(write: T): T & { n: number } {
    const entry = { ...write, n: ++this.#newest };
    this.#untried.add(entry.mid);
    this.#unsaved.set(entry.mid, ++this.#edits);
    this.#keep(entry);
    return entry;
  }

  #keep(entry: Entry): void {
    this.#entries.set(entry.mid, entry);
    this.#effects.write(entryKey(entry), entry);
    this.#touch(entry);
  }

  /** Leaves the files. */
  #drop(entry: Entry): void {
    this.#land(entry.mid);
    this.#entries.delete(entry.mid);
    this.#refused.delete(entry.mid);
    this.#untried.delete(entry.mid);
    this.#effects.write(entryKey(entry), undefined);
    this.#touch(entry);
  }

  #touch(entry: Entry): void {
    if (isMessage(entry)) return this.#archive.touch(entry.to);
    this.#changes = undefined;
    this.#effects.tell({ kind: "pending" });
  }

  #describe({ mid, to, command: { conv: _, ...command } }: ChangeEntry): PendingChange {
    return { mid, ...(!to.startsWith(OWN) && { conv: to }), command };
  }

  #isHeld(to: string, now: number): boolean {
    return this.#heldUntil(to) > now;
  }

  #heldUntil(key: string): number {
    return Math.max(this.#holds.get(key)?.until ?? 0, this.#pauses.get(key) ?? 0);
  }
}

/** Whether this is a conversation that has left the list, or is not in it yet. A message to it may never get its event. */
function isUnlisted(archive: Archive, to: string): boolean {
  return !to.startsWith("user:") && !archive.get(to);
}

function withBody(receipt: Receipt, entry: Entry | undefined): Receipt {
  return entry && isMessage(entry) && entry.uploads ? { ...receipt, body: wireBody(entry) } : receipt;
}

function uploadsOf(entry: Stored): readonly Upload[] {
  return (isMessage(entry) && entry.uploads) || [];
}
