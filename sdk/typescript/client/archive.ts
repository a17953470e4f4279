/** The conversations and messages that are known here, in memory and, the newest of them, in the store. */
import { Blocks } from "./blocks.ts";
import type { Effects } from "./effects.ts";
import type { Amendment, WireMessage } from "./frames.ts";
import { amend, placed, type Placed } from "./messages.ts";
import { Notices } from "./notices.ts";
import { Pins } from "./pins.ts";
import type { ClientConversation, GroupNotice, MessageState } from "./types.ts";
import { hasAllUnread } from "./unread.ts";

/** Messages of each conversation that can be read without a network after a restart. */
export const STORED_LEN_MAX = 200;
/** Messages of each conversation in memory, some megabytes: what nobody scrolls through at once. */
const LOADED_LEN_MAX = 20_000;

const NONE: readonly Placed[] = [];

/** A conversation as it is kept. Replaced, never changed. */
export interface Kept extends Omit<ClientConversation, "unread" | "mentions" | "timers" | "blocked" | "last"> {
  /** The last message that was taken in, or was there before. */
  readonly head: number;
  /** What the server knows of `read`. */
  readonly told: number;
  /** How far the other user of a direct conversation is. */
  readonly theirs: { readonly read: number; readonly dlvd: number };
  /** There are messages up to `cseq` and events up to `eseq` that were not fetched yet. The first event about them named `first`. */
  readonly behind?: { readonly cseq: number; readonly eseq: number; readonly first?: number | undefined } | undefined;
  /** Of a large group or an imported history: everything up to this event was fetched. 0: not known. */
  readonly eseq: number;
  /** `head` when this device learned of the conversation. Every later change has a greater event number. */
  readonly origin?: number;
  /** This user has cleared the messages up to here, as far as this device knows. */
  readonly cleared?: number | undefined;
  /** The server's counts of the unread messages up to `upto`. At `until`, some of them may have expired. */
  readonly counted?: { readonly upto: number; readonly unread: number; readonly mentions?: number; readonly until?: number | undefined } | undefined;
  /** Set while the summary must be fetched again. It grows with each event that a pending response may predate. */
  readonly stale?: number | undefined;
  /** The notices beside the messages up to this one were not fetched yet: a summary has none. */
  readonly lacksNotices?: number | undefined;
  /** When something last happened there. */
  readonly ts: number;
}

/** `user:NAME` for a direct conversation without a key: it has this name also before the server knows it. */
export function nameOf({ id, with: user }: Pick<Kept, "id" | "with">): string {
  return user ? `user:${user}` : id;
}

/** What releases up to 0.2.0 stored in a conversation's own entry. */
interface Earlier extends Kept {
  readonly notices?: readonly GroupNotice[];
  readonly timers?: unknown;
  readonly removed?: unknown;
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
  /** What this user has set that belongs to no conversation: under `show`, who sees when this one is online. */
  readonly own = new Map<string, unknown>();
  /** The members of each group, as they were last fetched. A snapshot leaves them alone. */
  readonly #members = new Map<string, readonly string[]>();
  /** Conversations of which something must be fetched or told. */
  readonly due = new Set<string>();
  /** Conversations whose read watermark the server does not have yet. */
  readonly unreportedReads = new Set<string>();
  /** Conversations whose summary must be fetched again. */
  readonly stale = new Set<string>();
  /** When the next message ends by itself: Unix milliseconds. */
  ends = Infinity;
  /** The same for each conversation that has such a message. */
  readonly #ends = new Map<string, number>();
  /** The order in which the conversations became known. */
  readonly #ranks = new Map<string, number>();
  #lastRank = 0;
  readonly #trackers: Set<string>[] = [];
  declare readonly pins: Pins;
  declare readonly notices: Notices;
  declare readonly blocks: Blocks;

  /** `entries` are those of the store. */
  constructor(effects: Effects, entries: readonly (readonly [string, unknown])[]) {
    this.#effects = effects;
    this.pins = new Pins(effects, (id, cseq) => this.isGone(id, cseq));
    this.notices = new Notices(effects, (id) => this.#touchSummary(id));
    this.blocks = new Blocks(effects, (user) => {
      this.#touchSummary(`user:${user}`);
      for (const conv of this.#convs.values()) if (conv.other === user) this.#mark(conv);
    });
    const lists = new Map<string, Placed[]>();
    for (const [key, value] of entries) {
      const [kind, id = ""] = key.split("/");
      if (kind === "c") this.#index(value as Kept);
      if (key === "own/show") this.own.set("show", value);
      if (kind === "own") this.blocks.restore(key.slice(4));
      if (kind === "n") this.notices.restore(id, value as GroupNotice[]);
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

  /** Call this once after the start. It marks what the store lacks: the oldest unread messages, or whatever an earlier release has skipped. */
  review(): void {
    for (const stored of this.all()) {
      if (stored.counted?.mentions === undefined) {
        const { notices = [], timers: _, removed: __, ...conv } = stored as Earlier;
        this.notices.set(conv.id, notices);
        this.put({ ...conv, counted: { upto: 0, unread: 0, ...conv.counted, mentions: 0 }, stale: 1, lacksNotices: conv.head });
      } else if (this.list(stored.id).length >= STORED_LEN_MAX) {
        this.recount(stored.id);
      }
    }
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

  message(id: string, cseq: number): Placed | undefined {
    const list = this.list(id);
    // A list has no gaps.
    return list[cseq - (list[0]?.cseq ?? 0)];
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
    if (!before || !isSame(before, { ...conv, told: before.told, stale: before.stale })) this.touchAll();
    if (!before && conv.with) this.#effects.tell({ kind: "named", from: nameOf(conv), to: conv.id });
    if (conv.role !== before?.role) this.#effects.tell({ kind: "role", conv: conv.id });
    return conv;
  }

  setOwn(key: string, value: unknown): void {
    this.own.set(key, value);
    this.#effects.write(`own/${key}`, value || undefined);
    this.touchAll();
  }

  /** Has the summary fetched again, because it may have changed in a way that no event describes. */
  invalidate(id: string): void {
    const conv = this.get(id);
    if (conv) this.put({ ...conv, stale: (conv.stale ?? 0) + 1 });
  }

  /** The counts may have changed up to this message. The server is asked only if they depend on messages that are not here. */
  recount(id: string, cseq = Infinity): void {
    const conv = this.get(id);
    if (!conv || cseq <= conv.read || hasAllUnread(conv, this.list(id))) return;
    if (cseq === Infinity || cseq <= (conv.counted?.upto ?? 0)) this.invalidate(id);
  }

  members(id: string): readonly string[] | undefined {
    return this.#members.get(id);
  }

  setMembers(id: string, users: readonly string[] | undefined): void {
    if (users === this.members(id)) return;
    if (users) this.#members.set(id, users);
    else this.#members.delete(id);
    this.#effects.write(`g/${id}`, users);
  }

  setList(id: string, list: readonly Placed[]): void {
    const before = this.list(id);
    if (list === before) return;
    const stored = before.slice(-STORED_LEN_MAX);
    const toStore = list.slice(-STORED_LEN_MAX);
    // Lists have no gaps, so a message that stays is this far from its old place.
    const shift = (toStore[0]?.cseq ?? 0) - (stored[0]?.cseq ?? 0);
    stored.forEach((message, at) => message === toStore[at - shift] || this.#effects.write(key(id, message), undefined));
    toStore.forEach((message, at) => message === stored[at + shift] || this.#effects.write(key(id, message), message));
    this.#lists.set(id, list.length > LOADED_LEN_MAX ? list.slice(-LOADED_LEN_MAX) : list);
    this.touch(id);
    this.pins.prune(id);
  }

  /** Applies changes to messages of one conversation, which need not be loaded. */
  amend(id: string, changes: readonly Amendment[]): void {
    for (const { k, cseq } of changes) {
      if (k !== "react" && k !== "meta") this.recount(id, cseq);
      if (k === "del" || k === "hide") this.repliesChanged(id, this.message(id, cseq)?.re);
    }
    this.setList(id, changes.reduce(amend, this.list(id)));
  }

  /** A reply to this message has come or gone. A `messages` update reports that for a loaded one. */
  repliesChanged(id: string, cseq: number | null | undefined): void {
    if (cseq && cseq < (this.list(id)[0]?.cseq ?? Infinity)) this.#effects.tell({ kind: "amended", conv: id, cseq });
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
      const conv = this.get(id);
      if (!conv?.counted?.until) continue;
      const isOver = conv.counted.until <= unix;
      this.put(isOver ? { ...conv, counted: { ...conv.counted, until: undefined } } : conv);
      if (isOver) this.recount(id);
    }
  }

  /** Something changed in what is shown of this conversation. */
  touch(conv: string): void {
    this.#effects.tell({ kind: "messages", conv: this.resolve(conv) });
    this.#touchSummary(conv);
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
    this.notices.set(id, []);
    this.#convs.delete(id);
    for (const index of [this.due, this.unreportedReads, this.stale, this.#ranks, this.#ends]) index.delete(id);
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
    this.blocks.fetched([], this.blocks.version);
    this.#members.clear();
    this.touchAll();
  }

  /** Converts a message, whose conversation need not be listed. */
  read(conv: Kept | undefined, wire: WireMessage): Placed {
    return placed(wire, conv ? this.state(conv, wire.from, wire.cseq) : "sent", this.ahead);
  }

  /** How far a message of this conversation has got. */
  state(conv: Kept, from: string, cseq: number): MessageState {
    if (from !== this.user || (conv.with ?? conv.other) === this.user) return "sent";
    return cseq <= conv.theirs.read ? "read" : cseq <= conv.theirs.dlvd ? "delivered" : "sent";
  }

  /** To be called with each message that comes in: it may end by itself. */
  watch(id: string, { exp, hidden }: Pick<Placed, "exp" | "hidden">): void {
    if (!exp || hidden) return;
    this.ends = Math.min(this.ends, exp);
    this.#ends.set(id, Math.min(this.#ends.get(id) ?? Infinity, exp));
  }

  #touchSummary(conv: string): void {
    this.#mark({ id: this.resolve(conv) });
    this.touchAll();
  }

  /** A direct conversation is listed under its name while it has no ID. */
  #mark(conv: Pick<Kept, "id" | "with">): void {
    for (const changed of this.#trackers) changed.add(conv.id).add(nameOf(conv));
  }

  /** Whether a message is known to be deleted, expired, hidden or cleared. */
  isGone(id: string, cseq: number): boolean {
    return cseq <= (this.get(id)?.cleared ?? 0) || !!this.message(id, cseq)?.deleted;
  }

  #index(conv: Kept): void {
    this.#convs.set(conv.id, conv);
    this.#named.set(nameOf(conv), conv.id);
    if (conv.behind || conv.read > conv.told) this.due.add(conv.id);
    else this.due.delete(conv.id);
    if (conv.read > conv.told) this.unreportedReads.add(conv.id);
    else this.unreportedReads.delete(conv.id);
    if (conv.stale) this.stale.add(conv.id);
    else this.stale.delete(conv.id);
    this.watch(conv.id, { exp: conv.counted?.until });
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
