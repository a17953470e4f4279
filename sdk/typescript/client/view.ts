/** What an application sees: snapshots of the archive and the outbox together. The same objects until something changed. */
import { type Archive, isSame, type Kept } from "./archive.ts";
import type { Placed } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import { withReplies } from "./replies.ts";
import type { ClientConversation as Conversation, ClientMessage as Message, Update } from "./types.ts";
import { countMentions, countUnread } from "./unread.ts";
import type { MessageEntry } from "./writes.ts";

/** With more changes than this, sorting the list is quicker than moving each row. */
const MOVES_MAX = 256;

/** A conversation's place in the list. */
interface Row {
  readonly shown: Conversation;
  readonly activity: number;
  readonly rank: number;
}

export class View {
  /** Puts the text that has arrived so far into a streamed message. It is set when the first piece arrives. */
  declare streamed: ((conv: string, message: Placed) => Placed) | undefined;
  readonly #archive: Archive;
  readonly #outbox: Outbox;
  readonly #messages = new Map<string, readonly Message[]>();
  /** Each with what it was made of. */
  readonly #conversations = new Map<string, { conv: Kept | undefined; messages: readonly Message[]; shown: Conversation }>();
  #all: readonly Conversation[] = [];
  /** In the order of `#all`. */
  #order: Row[] = [];
  readonly #rows = new Map<string, Row>();
  readonly #changed: Set<string>;

  constructor(archive: Archive, outbox: Outbox) {
    this.#archive = archive;
    this.#outbox = outbox;
    this.#changed = archive.track();
    for (const { to } of outbox.messages()) this.#changed.add(to);
  }

  /** What was made before this change is out of date. */
  forget(change: Update): void {
    if (change.kind === "messages") {
      this.#messages.delete(change.conv);
    } else if (change.kind === "named") {
      this.#messages.delete(change.to);
      this.#messages.delete(change.from);
    }
  }

  messages(name: string): readonly Message[] {
    const id = this.#archive.resolve(name);
    let messages = this.#messages.get(id);
    if (!messages) {
      const waiting = this.#outbox.messages().filter(({ to }) => this.#archive.resolve(to) === id);
      const visible = withReplies(this.#archive.list(id).filter((message) => !message.hidden));
      const here: readonly Message[] = visible.map((message) => this.streamed?.(id, message) ?? message);
      messages = here.concat(waiting.map((entry) => this.waiting(entry)));
      this.#messages.set(id, messages);
    }
    return messages;
  }

  conversation(name: string): Conversation | undefined {
    const id = this.#archive.resolve(name);
    const conv = this.#archive.get(id);
    if (!conv && !id.startsWith("user:")) return undefined;
    const messages = this.messages(id);
    const blocked = this.#archive.blocks.has(conv ? (conv.with ?? conv.other) : id.slice(5));
    const timers = this.#archive.notices.timers(id);
    const before = this.#conversations.get(id);
    if (before?.messages === messages && before.conv === conv && before.shown.blocked === blocked && before.shown.timers === timers) return before.shown;
    const last = messages.at(-1);
    const made = { ...(conv ? fields(conv, this.#archive) : unnamed(id)), blocked, ...(timers && { timers }), ...(last && { last }) };
    const shown = before && isSame<Conversation>(before.shown, made) ? before.shown : made;
    this.#conversations.set(id, { conv, messages, shown });
    return shown;
  }

  /** Only the rows that have changed are made again. The array is copied, because the application may hold the previous one. */
  conversations(): readonly Conversation[] {
    if (!this.#changed.size) return this.#all;
    const moves = [...this.#changed].flatMap((id) => this.#refresh(id));
    this.#changed.clear();
    if (moves.length > MOVES_MAX) {
      this.#order = [...this.#rows.values()].sort(compare);
      this.#all = this.#order.map(({ shown }) => shown);
    } else if (moves.length) {
      const all = this.#all.slice();
      for (const { from, to } of moves) this.#move(all, from, to);
      this.#all = all;
    }
    return this.#all;
  }

  /** Makes a conversation's row again, and returns the change if there is one. */
  #refresh(id: string): { from: Row | undefined; to: Row | undefined }[] {
    const conv = this.#archive.get(id);
    const isListed = conv || (this.#archive.resolve(id) === id && id.startsWith("user:") && this.messages(id).length > 0);
    const shown = isListed ? this.conversation(id) : undefined;
    const from = this.#rows.get(id);
    const to = shown && { shown, activity: Math.max(shown.last?.ts ?? 0, conv?.ts ?? 0), rank: this.#archive.rank(id) };
    if (from && to ? isSame(from, to) : from === to) return [];
    if (to) this.#rows.set(id, to);
    else for (const cache of [this.#rows, this.#conversations]) cache.delete(id);
    return [{ from, to }];
  }

  #move(all: Conversation[], from: Row | undefined, to: Row | undefined): void {
    const order = this.#order;
    const isInPlace = from && to && compare(from, to) === 0;
    if (from && !isInPlace) {
      const at = position(order, from);
      order.splice(at, 1);
      all.splice(at, 1);
    }
    if (!to) return;
    const at = position(order, to);
    order.splice(at, isInPlace ? 1 : 0, to);
    all.splice(at, isInPlace ? 1 : 0, to.shown);
  }

  /** Without its number, also when it has one: what lies before it may still be on its way. */
  waiting({ mid, body, ts, re, album, cseq, error }: MessageEntry): Message {
    return {
      mid,
      from: this.#archive.user ?? "",
      ts,
      body: JSON.parse(body),
      rev: 0,
      deleted: false,
      ...(re && { re }),
      ...(album && { album }),
      reactions: {},
      state: error ? "failed" : cseq ? "sent" : "sending",
      ...(error && { error }),
    };
  }
}

function fields(kept: Kept, archive: Archive): Conversation {
  const { told, theirs, behind, eseq, origin, ts, cleared, counted, stale, lacksNotices, data, ...conv } = kept;
  const list = archive.list(kept.id);
  const mentions = countMentions(kept, list, archive.user ?? "");
  return { ...conv, ...(data != null && { data }), ...(mentions && { mentions }), head: Math.max(conv.head, behind?.cseq ?? 0), unread: countUnread(kept, list) };
}

/** Newest activity first. No two rows are equal. */
function compare(a: Row, b: Row): number {
  return b.activity - a.activity || a.rank - b.rank || (a.shown.id < b.shown.id ? -1 : a.shown.id > b.shown.id ? 1 : 0);
}

/** Where a row is, or belongs. */
function position(order: readonly Row[], row: Row): number {
  let [low, high] = [0, order.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compare(order[middle] as Row, row) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Nobody has written there yet. */
function unnamed(id: string): Conversation {
  return { id, kind: "direct", with: id.slice(5), head: 0, read: 0, unread: 0 };
}
