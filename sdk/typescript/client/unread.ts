/**
 * Unread counts. A message is unread if it is above the read watermark and is not deleted, expired, hidden or cleared.
 *
 * A device counts the messages that it has. For the others it shows the server's count, and asks again after an event that may change it.
 */
import type { Archive, Kept } from "./archive.ts";
import { bodyMentions } from "./bodies.ts";
import type { Clock } from "./clock.ts";
import type { Event } from "./frames.ts";
import { indexFrom, type Placed } from "./messages.ts";

/** The events that can change the total without bringing their conversation into the list. */
const LOWERING: readonly Event["k"][] = ["read", "del", "hide", "clear", "set", "member", "state"];

/** The unread messages of a conversation. It is an upper bound while the server's count is being fetched. */
export function countUnread(conv: Kept, list: readonly Placed[]): number {
  const { upto, unread, later } = split(conv, list);
  return unread + Math.max(0, Math.max(conv.head, conv.behind?.cseq ?? 0) - upto) - later.filter(({ deleted }) => deleted).length;
}

/** Those of them that mention `user`. */
export function countMentions(conv: Kept, list: readonly Placed[], user: string): number {
  const { unread, later } = split(conv, list);
  return Math.min(unread, conv.counted?.mentions ?? 0) + later.filter(({ body }) => bodyMentions(body).includes(user)).length;
}

/** Whether every unread message up to the head is in the list, so that the server's count is not needed. */
export function hasAllUnread(conv: Kept, list: readonly Placed[]): boolean {
  return (list[0]?.cseq ?? conv.head + 1) <= seenOf(conv) + 1;
}

/** Whether unread messages lie between those that the server has counted and the list. */
export function hasUncounted(conv: Kept, list: readonly Placed[]): boolean {
  return (list[0]?.cseq ?? conv.head + 1) > Math.max(seenOf(conv), conv.counted?.upto ?? 0) + 1;
}

/** The server's count up to `upto`, and the loaded messages after that. */
function split(conv: Kept, list: readonly Placed[]): { upto: number; unread: number; later: readonly Placed[] } {
  const seen = seenOf(conv);
  const upto = hasAllUnread(conv, list) ? seen : Math.max(seen, conv.counted?.upto ?? 0);
  return { upto, unread: Math.min(conv.counted?.unread ?? 0, upto - seen), later: list.slice(indexFrom(list, upto + 1)) };
}

function seenOf({ read, cleared = 0 }: Kept): number {
  return Math.max(read, cleared);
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
  declare unlisted: number | undefined;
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

  /** Runs `introduce`, which lists conversations from a response without the total, and takes their share out of {@link unlisted}. */
  shift(introduce: () => void): void {
    const before = this.#sums().atServer;
    introduce();
    if (this.unlisted) this.unlisted = Math.max(0, this.unlisted - (this.#sums().atServer - before));
    this.invalidate();
  }

  observe(event: Event): void {
    if (!("conv" in event) || !LOWERING.includes(event.k)) return;
    if ("user" in event && event.user !== this.#archive.user) return;
    const conv = this.#archive.get(event.conv);
    // The server's count of a large group can differ from this device's, and the difference is part of `unlisted`.
    if (!conv || (conv.eseq && this.unlisted)) this.invalidate();
  }

  #hasUnsentRead(): boolean {
    return this.#archive.unreportedReads.size > 0;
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
