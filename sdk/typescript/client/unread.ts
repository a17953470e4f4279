/**
 * Unread counts. A message is unread if it is above the read watermark and is not deleted, expired, hidden or cleared.
 *
 * A device has only the newest messages and the newest conversations, so it relies on the server's counts for the others.
 */
import type { Archive, Kept } from "./archive.ts";
import type { Clock } from "./clock.ts";
import type { Event } from "./frames.ts";
import { indexFrom, type Placed } from "./messages.ts";

/** Removed messages that are remembered per conversation. Beyond this, a count can be too high until its messages are loaded. */
const REMOVED_MAX = 1000;

/** The events that can change the total without bringing their conversation into the list. */
const LOWERING: readonly Event["k"][] = ["read", "del", "hide", "clear", "set", "member"];

/** The unread messages of a conversation. Where only some of them are loaded, the result can be an upper bound. */
export function countUnread(conv: Kept, list: readonly Placed[]): number {
  const head = Math.max(conv.head, conv.behind?.cseq ?? 0);
  const seen = Math.max(conv.read, conv.cleared ?? 0);
  const loaded = list.slice(indexFrom(list, seen + 1)).filter(({ deleted, hidden }) => deleted || hidden);
  const removed = [...new Set([...loaded.map(({ cseq }) => cseq), ...(conv.removed ?? [])])];
  const between = (after: number, upto: number) => Math.max(0, upto - after - removed.filter((cseq) => cseq > after && cseq <= upto).length);
  const { counted } = conv;
  if (!counted || covers(list, seen + 1, counted.upto)) return between(seen, head);
  return Math.min(counted.unread, between(seen, counted.upto)) + between(Math.max(seen, counted.upto), head);
}

/** Records that messages were deleted, hidden or expired. `list` is from before that. Returns `conv` itself if none of them was unread. */
export function withRemoved(conv: Kept, list: readonly Placed[], cseqs: readonly number[]): Kept {
  const known = (conv.removed ?? []).filter((cseq) => cseq > conv.read);
  // A list has no gaps.
  const wasRemoved = (cseq: number) => known.includes(cseq) || list[cseq - (list[0]?.cseq ?? 0)]?.deleted;
  const added = cseqs.filter((cseq) => cseq > Math.max(conv.read, conv.cleared ?? 0) && !wasRemoved(cseq));
  if (!added.length) return conv;
  const { upto = 0, unread = 0 } = conv.counted ?? {};
  const counted = conv.counted && { upto, unread: Math.max(0, unread - added.filter((cseq) => cseq <= upto).length) };
  return { ...conv, counted, removed: [...known, ...added].slice(-REMOVED_MAX) };
}

function covers(list: readonly Placed[], first: number, last: number): boolean {
  return (list[0]?.cseq ?? Infinity) <= first && (list.at(-1)?.cseq ?? 0) >= last;
}

/** Unread messages by this device's read watermarks, and by those that the server has. */
interface Share {
  readonly here: number;
  readonly atServer: number;
}

const NOTHING: Share = { here: 0, atServer: 0 };

/** The total over all conversations that are not muted: this device's own counts, plus the server's for those that are not listed here. */
export class UnreadTotal {
  /** The share of the conversations that are not listed. `undefined`: all are listed. */
  unlisted: number | undefined;
  #isStale = false;
  readonly #archive: Archive;
  readonly #clock: Clock;
  readonly #changed: Set<string>;
  readonly #shares = new Map<string, Share>();
  #sum = NOTHING;
  /** When each mute ends, and the earliest of these times. */
  readonly #muted = new Map<string, number>();
  #unmuteAt = Infinity;

  constructor(archive: Archive, clock: Clock) {
    this.#archive = archive;
    this.#clock = clock;
    this.#changed = archive.track();
  }

  get value(): number {
    return this.#sums().here + (this.unlisted ?? 0);
  }

  /** Whether to request the total now. It is comparable with the local counts only once the server has every read watermark. */
  get isDue(): boolean {
    return this.#isStale && this.unlisted !== undefined && !this.#hasUnsentRead();
  }

  /** The total may have changed in a way that this device cannot compute. */
  invalidate(): void {
    this.#isStale = true;
  }

  requested(): void {
    this.#isStale = false;
  }

  /** Applies the server's total, after the conversations of the same frame. */
  reported(total: number | undefined): void {
    const unlisted = total === undefined ? undefined : Math.max(0, total - this.#sums().atServer);
    if (this.#hasUnsentRead()) this.invalidate();
    if (unlisted === this.unlisted) return;
    this.unlisted = unlisted;
    this.#archive.touchAll();
  }

  observe(event: Event): void {
    if (!("conv" in event) || !LOWERING.includes(event.k)) return;
    if ("user" in event && event.user !== this.#archive.user) return;
    const conv = this.#archive.get(event.conv);
    // The server's count of a large group is an upper bound, and its excess is part of `unlisted`.
    if (!conv || (conv.eseq && this.unlisted)) this.invalidate();
  }

  #hasUnsentRead(): boolean {
    return this.#archive.untold.size > 0;
  }

  /** Recounts the conversations that have changed, or whose mute has ended. */
  #sums(): Share {
    const unix = this.#clock.unix();
    if (unix >= this.#unmuteAt) {
      this.#unmuteAt = Infinity;
      for (const [id, until] of this.#muted) {
        if (until <= unix) this.#changed.add(id);
        else this.#unmuteAt = Math.min(this.#unmuteAt, until);
      }
    }
    for (const id of this.#changed) this.#recount(id, unix);
    this.#changed.clear();
    return this.#sum;
  }

  #recount(id: string, unix: number): void {
    const [conv, list] = [this.#archive.get(id), this.#archive.list(id)];
    const before = this.#shares.get(id) ?? NOTHING;
    const mutedUntil = conv?.mutedUntil ?? 0;
    const share = conv && mutedUntil <= unix ? { here: countUnread(conv, list), atServer: countUnread({ ...conv, read: conv.told }, list) } : NOTHING;
    this.#sum = { here: this.#sum.here + share.here - before.here, atServer: this.#sum.atServer + share.atServer - before.atServer };
    if (share.here || share.atServer) this.#shares.set(id, share);
    else this.#shares.delete(id);
    if (mutedUntil <= unix) return void this.#muted.delete(id);
    this.#muted.set(id, mutedUntil);
    this.#unmuteAt = Math.min(this.#unmuteAt, mutedUntil);
  }
}
