/** The conversations and messages that are known here, in memory and, the newest of them, in the store. */
import type { Effects } from "./effects.ts";
import type { Amendment } from "./frames.ts";
import { amend, type Placed } from "./messages.ts";
import { Pins } from "./pins.ts";
import type { GroupNotice, Member, MessageState, Timer } from "./types.ts";
import { withRemoved } from "./unread.ts";

/** Messages of each conversation that can be read without a network after a restart. */
export const STORED_LEN_MAX = 200;
/** Messages of each conversation in memory, some megabytes: what nobody scrolls through at once. */
const LOADED_LEN_MAX = 20_000;

/** A group with more members is a large one. */
const TOLD_MEMBERS_MAX = 256;

const NONE: readonly Placed[] = [];

/** A conversation as it is kept. Replaced, never changed. */
export interface Kept {
  readonly id: string;
  readonly kind: "direct" | "group";
  readonly with?: string | undefined;
  readonly name?: string | undefined;
  readonly members?: number | undefined;
  readonly data?: unknown;
  /** The last message that was taken in, or was there before. */
  readonly head: number;
  readonly read: number;
  /** What the server knows of `read`. */
  readonly told: number;
  /** How far the other user of a direct conversation is. */
  readonly theirs: { readonly read: number; readonly dlvd: number };
  /** There are messages up to `cseq` and events up to `eseq` that were not fetched yet. */
  readonly behind?: { readonly cseq: number; readonly eseq: number } | undefined;
  /** Of a large group or an imported history: everything up to this event was fetched. 0: not known. */
  readonly eseq: number;
  /** `head` when this device learned of the conversation. Every later change has a greater event number. */
  readonly origin?: number;
  readonly timer?: Timer | undefined;
  readonly timers?: readonly Timer[] | undefined;
  readonly notices?: readonly GroupNotice[];
  readonly mutedUntil?: number | undefined;
  readonly archived?: boolean | undefined;
  /** This user's role in a group, if it is known. */
  readonly role?: Member["role"] | undefined;
  /** This user has cleared the messages up to here, as far as this device knows. */
  readonly cleared?: number | undefined;
  /** The server's count of the unread messages up to `upto`, minus those that were removed since. */
  readonly counted?: { readonly upto: number; readonly unread: number } | undefined;
  /** The messages that were deleted, hidden or expired while unread, whether or not they are loaded. */
  readonly removed?: readonly number[] | undefined;
  /** When something last happened there. */
  readonly ts: number;
}

/** `user:NAME` for a direct conversation: it has this name also before the server knows it. */
export function nameOf({ id, with: user }: Pick<Kept, "id" | "with">): string {
  return user ? `user:${user}` : id;
}

/** As far as one can tell: by its size, or because its messages had to be fetched. `counted`: its members, if they have just been asked for. */
function isLarge({ kind, eseq, members = 0 }: Kept, counted: number): boolean {
  // Imported messages are fetched in a direct conversation too.
  return kind === "group" && (eseq > 0 || Math.max(members, counted) >= TOLD_MEMBERS_MAX);
}

export class Archive {
  declare user: string | undefined;
  /** So much is this device's clock ahead of the server's. */
  ahead = 0;
  readonly #effects: Effects;
  readonly #convs = new Map<string, Kept>();
  readonly #lists: Map<string, readonly Placed[]>;
  /** Ids by what {@link nameOf} says. */
  readonly #named = new Map<string, string>();
  /** What this user has set that belongs to no conversation: under `user:NAME`, whether that user is blocked; under `show`, who sees when this one is online. */
  readonly own = new Map<string, unknown>();
  /** The members of each group, as they were last fetched. A snapshot leaves them alone. */
  readonly #members = new Map<string, readonly string[]>();
  /** Conversations of which something must be fetched or told. */
  readonly due = new Set<string>();
  /** Conversations whose read watermark the server does not have yet. */
  readonly untold = new Set<string>();
  /** When the next message ends by itself: Unix milliseconds. */
  ends = Infinity;
  /** The same for each conversation that has such a message. */
  readonly #ends = new Map<string, number>();
  /** The order in which the conversations became known. */
  readonly #ranks = new Map<string, number>();
  #lastRank = 0;
  readonly #trackers: Set<string>[] = [];
  readonly pins: Pins;

  /** `entries` are those of the store. */
  constructor(effects: Effects, entries: readonly (readonly [string, unknown])[]) {
    this.#effects = effects;
    this.pins = new Pins(effects, (id, cseq) => this.isGone(id, cseq));
    const lists = new Map<string, Placed[]>();
    for (const [key, value] of entries) {
      const [kind, id = ""] = key.split("/");
      if (kind === "c") this.#index(value as Kept);
      if (kind === "own") this.own.set(key.slice(4), value);
      if (kind === "g") this.#members.set(id, value as string[]);
      if (kind === "p") this.pins.restore(id, value);
      if (kind !== "m") continue;
      const list = lists.get(id) ?? [];
      list.push(value as Placed);
      lists.set(id, list);
      this.watch(id, value as Placed);
    }
    this.#lists = lists;
  }

  /** The id for what an application calls it: `user:NAME` is as good. */
  resolve(conv: string): string {
    return this.#named.get(conv) ?? conv;
  }

  get(id: string): Kept | undefined {
    return this.#convs.get(id);
  }

  all(): Kept[] {
    return [...this.#convs.values()];
  }

  isLarge(id: string, counted = 0): boolean {
    const conv = this.get(id);
    return !!conv && isLarge(conv, counted);
  }

  rank(id: string): number {
    return this.#ranks.get(id) ?? 0;
  }

  /** A set that holds every conversation now, and receives each one that changes later. Its owner empties it. */
  track(): Set<string> {
    const changed = new Set(this.#convs.keys());
    this.#trackers.push(changed);
    return changed;
  }

  get size(): number {
    return this.#convs.size;
  }

  list(id: string): readonly Placed[] {
    return this.#lists.get(id) ?? NONE;
  }

  put(conv: Kept): Kept {
    const before = this.#convs.get(conv.id);
    if (before && isSame(before, conv)) {
      // The caller may have taken it out of `due`.
      this.#index(before);
      return before;
    }
    this.#index(conv);
    this.#effects.write(`c/${conv.id}`, conv);
    this.#mark(conv);
    if (!before || !isSame(before, { ...conv, told: before.told })) this.touchAll();
    if (!before && conv.with) this.#effects.tell({ kind: "named", from: nameOf(conv), to: conv.id });
    if (conv.role !== before?.role) this.#effects.tell({ kind: "role", conv: conv.id });
    return conv;
  }

  setOwn(key: string, value: unknown): void {
    this.own.set(key, value);
    this.#effects.write(`own/${key}`, value || undefined);
    this.#mark({ id: this.resolve(key) });
    this.touchAll();
  }

  members(id: string): readonly string[] | undefined {
    return this.#members.get(id);
  }

  setMembers(id: string, users: readonly string[] | undefined): void {
    if (users?.join("\n") === this.members(id)?.join("\n")) return;
    if (users) this.#members.set(id, users);
    else this.#members.delete(id);
    this.#effects.write(`g/${id}`, users);
  }

  setList(id: string, list: readonly Placed[]): void {
    const before = this.list(id);
    if (list === before) return;
    const stored = new Set(before.slice(-STORED_LEN_MAX));
    const toStore = new Set(list.slice(-STORED_LEN_MAX));
    for (const message of stored) if (!toStore.has(message)) this.#effects.write(key(id, message), undefined);
    for (const message of toStore) if (!stored.has(message)) this.#effects.write(key(id, message), message);
    this.#lists.set(id, list.length > LOADED_LEN_MAX ? list.slice(-LOADED_LEN_MAX) : list);
    this.touch(id);
    this.pins.prune(id);
  }

  /** Applies changes to messages of one conversation, which need not be loaded. */
  amend(id: string, changes: readonly Amendment[]): void {
    const [conv, list] = [this.get(id), this.list(id)];
    const cseqs = changes.filter(({ k }) => k === "del" || k === "hide").map(({ cseq }) => cseq);
    const after = conv && withRemoved(conv, list, cseqs);
    if (after && after !== conv) this.put(after);
    this.setList(id, changes.reduce(amend, list));
  }

  /** Forgets what has ended. */
  expire(unix: number): void {
    if (unix < this.ends) return;
    this.ends = Infinity;
    const due: string[] = [];
    for (const [id, ends] of this.#ends) {
      if (ends <= unix) due.push(id);
      else this.ends = Math.min(this.ends, ends);
    }
    for (const id of due) {
      this.#ends.delete(id);
      const expired = this.list(id).filter(({ exp = Infinity, hidden }) => exp <= unix && !hidden);
      this.amend(id, expired.map(({ cseq }) => ({ k: "hide", conv: id, cseq })));
      for (const message of this.list(id)) this.watch(id, message);
    }
  }

  /** Something changed in what is shown of this conversation. */
  touch(conv: string): void {
    this.#effects.tell({ kind: "messages", conv: this.resolve(conv) });
    this.#mark({ id: this.resolve(conv) });
    this.touchAll();
  }

  /** Something changed that concerns the list of conversations as a whole. */
  touchAll(): void {
    this.#effects.tell({ kind: "conversations" });
  }

  remove(id: string): void {
    const conv = this.#convs.get(id);
    if (!conv) return;
    this.setList(id, []);
    this.#lists.delete(id);
    this.#convs.delete(id);
    for (const index of [this.due, this.untold, this.#ranks, this.#ends]) index.delete(id);
    this.#named.delete(nameOf(conv));
    this.#effects.write(`c/${id}`, undefined);
    this.#mark(conv);
    this.touchAll();
    if (conv.role) this.#effects.tell({ kind: "role", conv: id });
  }

  /** Forgets every conversation, message and setting. */
  clear(): void {
    this.pins.forgetAll();
    for (const conv of this.all()) {
      this.remove(conv.id);
      this.touch(nameOf(conv));
    }
    for (const id of this.#lists.keys()) this.setList(id, []);
    this.own.clear();
    this.#members.clear();
    this.touchAll();
  }

  /** How far a message of this conversation has got. */
  state(conv: Kept, from: string, cseq: number): MessageState {
    if (from !== this.user || conv.with === this.user) return "sent";
    return cseq <= conv.theirs.read ? "read" : cseq <= conv.theirs.dlvd ? "delivered" : "sent";
  }

  /** To be called with each message that comes in: it may end by itself. */
  watch(id: string, { exp, hidden }: Placed): void {
    if (!exp || hidden) return;
    this.ends = Math.min(this.ends, exp);
    this.#ends.set(id, Math.min(this.#ends.get(id) ?? Infinity, exp));
  }

  /** A direct conversation is listed under its name while it has no ID. */
  #mark(conv: Pick<Kept, "id" | "with">): void {
    for (const changed of this.#trackers) changed.add(conv.id).add(nameOf(conv));
  }

  /** Whether a message is known to be deleted, expired, hidden or cleared. */
  isGone(id: string, cseq: number): boolean {
    const list = this.list(id);
    // A list has no gaps.
    return cseq <= (this.get(id)?.cleared ?? 0) || !!list[cseq - (list[0]?.cseq ?? 0)]?.deleted;
  }

  #index(conv: Kept): void {
    this.#convs.set(conv.id, conv);
    this.#named.set(nameOf(conv), conv.id);
    if (conv.behind || conv.read > conv.told) this.due.add(conv.id);
    else this.due.delete(conv.id);
    if (conv.read > conv.told) this.untold.add(conv.id);
    else this.untold.delete(conv.id);
    if (!this.#ranks.has(conv.id)) this.#ranks.set(conv.id, ++this.#lastRank);
  }
}

/** Whether all fields are identical. An absent field equals `undefined`. */
export function isSame<T extends object>(one: T, other: T): boolean {
  for (const name in one) if (one[name] !== other[name]) return false;
  for (const name in other) if (one[name] !== other[name]) return false;
  return true;
}

/** Keys sort like numbers. */
function key(id: string, message: Placed): string {
  return `m/${id}/${String(message.cseq).padStart(16, "0")}`;
}
