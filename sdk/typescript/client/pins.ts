/**
 * The pinned messages of each conversation, in memory and in the store.
 *
 * Snapshots contain no pins, so a conversation is tracked from its first `pin` event or `pins` response. Events keep its list current. Where
 * they cannot (after a snapshot, or a `head` event), the list stays readable and is marked stale until it has been fetched again.
 */
import type { Effects } from "./effects.ts";

/** What the store has under `p/<conv>`. */
interface Tracked {
  /** Ascending. */
  readonly cseqs: readonly number[];
  readonly isStale: boolean;
}

type IsGone = (cseq: number) => boolean;

const NONE: readonly number[] = [];

export class Pins {
  /** The conversations whose list must be fetched, longest waiting first. */
  readonly stale = new Set<string>();
  readonly #effects: Effects;
  readonly #isGone: (conv: string, cseq: number) => boolean;
  readonly #tracked = new Map<string, Tracked>();
  readonly #versions = new Map<string, number>();

  /** `isGone` reports whether a message is known to be deleted, expired or hidden. The server unpins those without an event. */
  constructor(effects: Effects, isGone: (conv: string, cseq: number) => boolean) {
    this.#effects = effects;
    this.#isGone = isGone;
  }

  /** Loads an entry of the store. */
  restore(conv: string, value: unknown): void {
    this.#index(conv, value as Tracked);
  }

  /** The same array until it changes. */
  list(conv: string): readonly number[] {
    return this.#tracked.get(conv)?.cseqs ?? NONE;
  }

  /** Counts the events that can affect the list. Read it before a request, and pass it to {@link fetched}. */
  version(conv: string): number {
    return this.#versions.get(conv) ?? 0;
  }

  /** Applies a `pins` response. It may predate an event that arrived while the request was pending, and is then fetched again. */
  fetched(conv: string, cseqs: readonly number[], version: number): void {
    this.stale.delete(conv);
    this.#put(conv, cseqs, version !== this.version(conv));
  }

  /** Applies a `pin` event. */
  set(conv: string, cseq: number, on: boolean): void {
    this.#advance(conv);
    const others = this.list(conv).filter((other) => other !== cseq);
    const cseqs = on ? [...others, cseq].sort((a, b) => a - b) : others;
    this.#put(conv, cseqs, this.#tracked.get(conv)?.isStale ?? true);
  }

  /** Applies an event that removes messages, which need not be loaded. */
  remove(conv: string, isGone: IsGone): void {
    this.#advance(conv);
    this.#drop(conv, isGone);
  }

  /** Drops the pins of loaded messages that are gone. */
  prune(conv: string): void {
    this.#drop(conv, (cseq) => this.#isGone(conv, cseq));
  }

  /** Fetches the list again, and tracks the conversation from now on. */
  refresh(conv: string): void {
    this.#advance(conv);
    if (!this.stale.has(conv)) this.#put(conv, this.list(conv), true);
  }

  /** The list may have changed without a `pin` event. */
  invalidate(conv: string): void {
    if (this.#tracked.has(conv)) this.refresh(conv);
    else this.#advance(conv);
  }

  /** A snapshot replaced the events. In another epoch, the old numbers refer to other messages. */
  invalidateAll(isSameEpoch: boolean): void {
    for (const [conv, { cseqs }] of this.#tracked) this.#put(conv, isSameEpoch ? cseqs : NONE, true);
  }

  /** Stops tracking a conversation that the user can no longer see. */
  forget(conv: string): void {
    this.#advance(conv);
    if (this.list(conv).length) this.#effects.tell({ kind: "pins", conv });
    this.stale.delete(conv);
    if (this.#tracked.delete(conv)) this.#effects.write(`p/${conv}`, undefined);
  }

  forgetAll(): void {
    for (const conv of this.#tracked.keys()) this.forget(conv);
  }

  #advance(conv: string): void {
    this.#versions.set(conv, this.version(conv) + 1);
  }

  #drop(conv: string, isGone: IsGone): void {
    const before = this.list(conv);
    if (before.some(isGone)) this.#put(conv, before.filter((cseq) => !isGone(cseq)), this.stale.has(conv));
  }

  #put(conv: string, cseqs: readonly number[], isStale: boolean): void {
    const before = this.list(conv);
    const after = cseqs.filter((cseq) => !this.#isGone(conv, cseq));
    const isSame = after.join() === before.join();
    const tracked = { cseqs: isSame ? before : after, isStale };
    this.#index(conv, tracked);
    this.#effects.write(`p/${conv}`, tracked);
    if (!isSame) this.#effects.tell({ kind: "pins", conv });
  }

  #index(conv: string, tracked: Tracked): void {
    this.#tracked.set(conv, tracked);
    if (tracked.isStale) this.stale.add(conv);
    else this.stale.delete(conv);
  }
}
