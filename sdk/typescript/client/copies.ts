/**
 * Copies of the messages that this device has sent and the server has confirmed, because a restore can lose them there. `recovery.ts` uses them.
 *
 * A copy follows its message: it goes when that is deleted, hidden or expired, and becomes doubtful when a repeat could be wrong.
 */
import type { Archive } from "./archive.ts";
import type { Clock } from "./clock.ts";
import type { Effects } from "./effects.ts";
import type { WireMessage } from "./frames.ts";
import { filesOf, type MessageEntry, RESEND_AGE_MAX_MS, wireBody } from "./writes.ts";

/** As many as the outbox holds. The oldest go first. */
export const COPIES_LEN_MAX = 1000;
/** The characters of all bodies: 64 of the largest. */
export const COPIES_SIZE_MAX = 4 * 1024 * 1024;
/** In the store, it is followed by the `mid`. */
export const COPY_KEY = "k/";
const REMOVALS_KEY = "removals";
const REMOVALS_MAX = 1000;

export interface Copy extends Pick<MessageEntry, "mid" | "to" | "body" | "re" | "files" | "exp"> {
  readonly conv: string;
  readonly cseq: number;
  /** By the server's clock. */
  readonly ts: number;
  /** When it was confirmed, by this device's clock. */
  readonly at: number;
  /** The epoch in which the server was last known to have it. In any other, the copy is *suspect*. */
  readonly ep: string;
  /** Its event has not arrived, so its timer is unknown, and its loss need not change the epoch. */
  readonly isAwaited?: boolean;
  /** It must not be sent again unless the user says so. */
  readonly isDoubtful?: boolean;
  /** A member was removed since the previous copy. If this message is lost, that member may be back. */
  readonly followsRemoval?: boolean;
  /** The server has said that it does not have it. */
  readonly isLost?: boolean;
}

/** An event, or a change of this user with its `t` as `k`. */
interface Happening {
  readonly k: string;
  readonly conv?: string;
  readonly cseq?: number;
  readonly upto?: number;
  readonly body?: unknown;
  readonly user?: string;
  readonly op?: string;
}

export class Copies {
  /** The epoch of the cursor. */
  ep = "";
  readonly #archive: Archive;
  readonly #effects: Effects;
  readonly #clock: Clock;
  /** Oldest first. */
  #copies = new Map<string, Copy>();
  /** The conversations whose next copy follows a removal. */
  #removals: readonly string[] = [];

  constructor(archive: Archive, effects: Effects, clock: Clock) {
    this.#archive = archive;
    this.#effects = effects;
    this.#clock = clock;
  }

  restore(records: readonly (readonly [key: string, value: unknown])[]): void {
    const all = this.all();
    for (const [key, value] of records) {
      if (key.startsWith(COPY_KEY)) all.push(value as Copy);
      if (key === REMOVALS_KEY) this.#removals = value as string[];
    }
    this.#copies = new Map(all.sort((a, b) => a.at - b.at).map((copy) => [copy.mid, copy]));
    this.#trim();
  }

  all(): Copy[] {
    return [...this.#copies.values()];
  }

  suspects(): Copy[] {
    return this.all().filter(({ ep }) => ep !== this.ep);
  }

  /** The server has confirmed this message. */
  add(entry: MessageEntry, { conv, cseq, ts }: Pick<Copy, "conv" | "cseq" | "ts">): void {
    const { mid, to, re } = entry;
    if (entry.cseq || this.#copies.has(mid)) return;
    const followsRemoval = this.#removals.includes(conv);
    if (followsRemoval) this.#setRemovals(conv, []);
    const body = JSON.stringify(wireBody(entry));
    this.#put({ mid, to, body, re, files: filesOf(entry), conv, cseq, ts, at: this.#clock.unix(), ep: this.ep, isAwaited: true, followsRemoval });
    this.#trim();
  }

  /** Changes a copy, unless it is gone by now. */
  update({ mid }: Copy, fields: Partial<Copy>): void {
    const copy = this.#copies.get(mid);
    if (copy && Object.entries(fields).some(([name, value]) => copy[name as keyof Copy] !== value)) this.#put({ ...copy, ...fields });
  }

  doubt(copy: Copy): void {
    this.update(copy, { isDoubtful: true });
  }

  drop({ mid }: Copy): void {
    this.#copies.delete(mid);
    this.#effects.write(COPY_KEY + mid, undefined);
  }

  /** Only its event shows that a message is unchanged, because every later change follows it in the mailbox. */
  seen({ from, mid, deleted, rev, body, exp }: WireMessage, source: "event" | "page"): void {
    const copy = from === this.#archive.user && mid && this.#copies.get(mid);
    if (!copy) return;
    // The updates below skip a copy that is gone.
    if (deleted) this.drop(copy);
    if (rev) this.update(copy, { body: JSON.stringify(body) });
    if (exp) this.update(copy, { exp: exp + this.#archive.ahead });
    if (rev || exp || (copy.isAwaited && source === "page")) this.doubt(copy);
    this.update(copy, { isAwaited: false });
  }

  observe({ k, conv = "", cseq = 0, upto = 0, body, user, op }: Happening): void {
    if (op === "remove") this.#setRemovals(conv, [conv]);
    // Neither a former member nor a member of a large group gets an event for a deletion.
    const isBlind = k === "head" || (user === this.#archive.user && (op === "remove" || op === "leave"));
    if (!isBlind && !["edit", "del", "hide", "clear"].includes(k)) return;
    for (const copy of this.#copies.values()) {
      if (copy.conv !== conv || !(isBlind || copy.cseq === cseq || copy.cseq <= upto)) continue;
      if (k === "head" && copy.cseq <= cseq) this.update(copy, { isAwaited: false });
      // The number of a suspect can be another message's by now.
      if (isBlind || copy.ep !== this.ep) this.doubt(copy);
      else if (k === "edit") this.update(copy, { body: JSON.stringify(body), isDoubtful: true });
      else this.drop(copy);
    }
  }

  expire(unix: number): void {
    for (const copy of this.#copies.values()) if (Math.min(copy.exp ?? Infinity, copy.at + RESEND_AGE_MAX_MS) <= unix) this.drop(copy);
  }

  #put(copy: Copy): void {
    this.#copies.set(copy.mid, copy);
    this.#effects.write(COPY_KEY + copy.mid, copy);
  }

  /** Suspects go last, because they may be all that is left of their messages. */
  #trim(): void {
    const all = this.all();
    let size = all.reduce((sum, { body }) => sum + body.length, 0);
    for (const copy of [...all.filter(({ ep }) => ep === this.ep), ...this.suspects()]) {
      if (this.#copies.size <= COPIES_LEN_MAX && size <= COPIES_SIZE_MAX) return;
      size -= copy.body.length;
      this.drop(copy);
    }
  }

  #setRemovals(without: string, added: readonly string[]): void {
    this.#removals = [...this.#removals.filter((conv) => conv !== without), ...added].slice(-REMOVALS_MAX);
    this.#effects.write(REMOVALS_KEY, this.#removals);
  }
}
