/** Takes in what the server tells: snapshots, events, and pages that were asked for. */
import { type Archive, type Kept, nameOf } from "./archive.ts";
import type { Command } from "./calls.ts";
import type { Clock } from "./clock.ts";
import type { Effects } from "./effects.ts";
import type { Amendment, Change, ConversationPage, Event, Head, Page, Snapshot, WireConversation, WireMessage } from "./frames.ts";
import { amend, hideUpTo, indexFrom, merge, type Placed } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import { settingsOf, summaryOf } from "./summary.ts";
import type { Member } from "./types.ts";
import { hasUncounted, UnreadTotal } from "./unread.ts";

/** Changes that are applied again to pages: one may have been read before them and come after them. */
const AMENDMENTS_MAX = 100;
/** Messages that are told as incoming after an absence. */
const NEWS_MAX = 100;
/** Events of conversations that are not known yet. */
const STRANGE_MAX = 1000;

/** These events wait for their conversation, because the page that introduces it may have been read before them. */
const DEFERRED: readonly Event["k"][] = ["msg", "head", "rename", "clear"];
/** A summary that was requested before one of these events may predate it. */
const SUMMARIZED: readonly Event["k"][] = ["conv", "state", "member", "rename", "timer", "set", "read", "edit", "del", "hide"];

/** Each change has some of these. */
interface ChangeFields {
  readonly conv: string;
  readonly user: string;
  readonly presence: string;
  readonly cseq: number;
  readonly on: boolean;
  readonly upto: number;
  readonly ttl_ms: number;
}

export class Mailbox {
  /** Where the list of conversations goes on; null: all are known; undefined: there was no snapshot yet. */
  declare next: string | null | undefined;
  /** So many conversations were here before the snapshot: the list is not to become shorter. */
  wanted = 0;
  /** Events of conversations that no page has named yet: those must be asked for. */
  strange: Event[] = [];
  declare readonly total: UnreadTotal;
  /** Unlisted conversations whose events were skipped. A page that is on its way may predate those. */
  readonly #skipped = new Set<string>();
  #amendments: Amendment[] = [];
  #news: { conv: string; cseq: number }[] = [];
  readonly #archive: Archive;
  readonly #outbox: Outbox;
  readonly #effects: Effects;
  readonly #clock: Clock;

  constructor(archive: Archive, outbox: Outbox, effects: Effects, clock: Clock) {
    this.#archive = archive;
    this.#outbox = outbox;
    this.#effects = effects;
    this.#clock = clock;
    this.total = new UnreadTotal(archive, clock);
  }

  /**
   * Takes the place of everything: what is kept may have been edited or deleted since, and nobody would tell.
   * How far people have read stays, unless numbers mean something else by now.
   */
  snapshot(snap: Snapshot, isSameEpoch: boolean): void {
    this.wanted = this.#archive.size;
    const before = new Map<string, Kept>();
    for (const conv of this.#archive.all()) {
      if (isSameEpoch) before.set(conv.id, conv);
      this.#archive.remove(conv.id);
    }
    this.#archive.blocks.invalidate();
    this.#skipped.clear();
    this.#archive.pins.invalidateAll(isSameEpoch);
    // A snapshot has them, or their events are still to come.
    this.#outbox.settle();
    this.strange = [];
    this.#amendments = [];
    this.#news = [];
    this.next = snap.next;
    this.#archive.setOwn("show", snap.show);
    this.conversations(snap, before);
  }

  /** A page of conversations. Events keep up to date what is known already. */
  conversations(page: ConversationPage, before?: ReadonlyMap<string, Kept>): void {
    let ts = this.#clock.unix();
    for (const wire of page.convs) {
      // They come by their newest message, which not all of them show.
      ts = Math.min(ts, wire.last?.at(-1)?.ts ?? ts);
      if (!this.#archive.get(wire.conv)) this.#introduce(wire, ts, before?.get(wire.conv));
    }
    this.recounted(page);
    this.#replayStrange();
  }

  /** A response to `convs` with filters. Its conversations have no place in the order of the pages, and its total covers only them. */
  found({ convs }: ConversationPage): void {
    this.total.shift(() => {
      for (const wire of convs) if (!this.#archive.get(wire.conv)) this.#introduce(wire, 0);
    });
    this.#replayStrange();
  }

  /** The summary that was requested when {@link Kept.stale} had this value. It can be ahead of the events, so it moves no head. */
  refreshed(id: string, wire: WireConversation | undefined, stale: number | undefined): void {
    const conv = this.#archive.get(id);
    if (!conv || conv.stale !== stale) return;
    this.#archive.put({ ...conv, ...(wire && summaryOf(wire, this.#clock.unix(), conv)), stale: undefined });
  }

  #replayStrange(): void {
    const events = this.strange;
    this.strange = [];
    for (const event of events) this.apply(event);
  }

  /** Applies the unread total of a page. It adds nothing once all conversations are listed. */
  recounted({ unread }: ConversationPage): void {
    this.total.reported(this.next === null ? undefined : unread);
  }

  /** The page that was asked for with this cursor. */
  more(cursor: string | undefined, page: ConversationPage): void {
    // A snapshot may have come in between, with a cursor of its own.
    if (this.next === cursor) this.next = page.next;
    this.conversations(page);
  }

  apply(event: Event): void {
    this.total.observe(event);
    if (event.k === "head" && this.#takeInline(event)) return;
    this.#updatePins(event);
    this.#outdate(event);
    // Also of what is not here yet: its page may be on the way.
    if (event.k === "edit" || event.k === "del" || event.k === "react" || event.k === "hide" || event.k === "meta") return this.#amend(event);
    if (event.k === "show") return this.#archive.setOwn("show", event.presence);
    if (event.k === "block") return this.#archive.blocks.observe(event.user, event.on);
    const conv = this.#archive.get(event.conv);
    if (!conv) {
      if (event.k === "conv") this.#introduce(event, this.#clock.unix());
      if (DEFERRED.includes(event.k) || (event.k === "set" && event.marked)) this.strange = [...this.strange.slice(1 - STRANGE_MAX), event];
      return;
    }
    switch (event.k) {
      case "conv":
        // The page that introduced it is newer.
        return;
      case "state":
        return this.#state(conv, event);
      case "msg":
        // A summary can be past a change of this message, which only a page then has.
        if (event.cseq <= conv.head && (conv.eseq || !this.#archive.list(conv.id).length)) return;
        if (event.cseq > conv.head + 1) return this.#behind(conv, event.cseq, 0);
        return this.merge(conv, [event], 0);
      case "head":
        // Nothing tells any more when one of these is taken back.
        this.#amendments = this.#amendments.filter((change) => (change.k !== "react" && change.k !== "meta") || change.conv !== event.conv);
        if (conv.behind || event.cseq > conv.head || event.eseq > conv.eseq) this.#behind(conv, event.cseq, event.eseq);
        return;
      case "read":
      case "dlvd":
        return this.#watermark(conv, event.user, event.upto, event.k);
      case "member":
        return this.#member(conv, event);
      case "timer":
        this.#notice(conv, event);
        return void this.#archive.put({ ...conv, timer: { ms: event.ttl_ms, by: event.by, ts: event.ts } });
      case "set":
        return void this.#archive.put({ ...conv, ...settingsOf(event) });
      case "rename":
        this.#notice(conv, event);
        this.#archive.put({ ...conv, name: event.name });
        return this.#effects.tell({ kind: "renamed", conv: conv.id, name: event.name, ...(event.by && { by: event.by }), ts: event.ts });
      case "clear":
        return this.#clear(conv, event.upto);
    }
  }

  /**
   * Applies a change that the server has confirmed, ahead of its event. `head` is from before it.
   *
   * A retry gets the original answer even if another device has undone the change since, so only the events say what holds after one.
   */
  confirmed(command: Command, head: number, attempt: "first" | "retry"): void {
    const archive = this.#archive;
    const { t, conv: id, user, presence, cseq, on, upto, ttl_ms: ms } = command as Command & ChangeFields;
    const conv = archive.get(id);
    if (t === "pin" && archive.pins.list(id).includes(cseq) !== on) archive.pins.refresh(id);
    // The server clamps `upto` to its head, which is at least the one that was known when the command went out.
    if (t === "clear" && head) this.apply({ u: 0, k: "clear", conv: id, upto: Math.min(upto, head) });
    if (attempt === "retry") return;
    if (t === "block" || t === "unblock") this.apply({ u: 0, k: "block", user, on: t === "block" });
    if (t === "show") this.apply({ u: 0, k: "show", presence });
    // A large group takes seconds to report it.
    if (t === "timer" && conv?.eseq) archive.put({ ...conv, timer: { ms } });
  }

  #amend(event: Amendment): void {
    const { k, conv, cseq } = event;
    // An edit removes the annotation, even if a page has brought that edit already.
    if (k === "edit") this.#amend({ k: "meta", conv, cseq });
    const kept = this.#amendments.filter((change) => k !== "meta" || change.k !== k || change.conv !== conv || change.cseq !== cseq);
    this.#amendments = [...kept.slice(1 - AMENDMENTS_MAX), event];
    this.#effects.tell({ kind: "amended", conv, cseq });
    this.#archive.amend(conv, [event]);
  }

  /** Asks for another page of the list. Returns whether there is one. */
  wantMore(): boolean {
    if (this.next) this.wanted = Math.max(this.wanted, this.#archive.size + 1);
    return !!this.next;
  }

  /** Takes the messages that came with a `head`, if they follow directly on what was fetched. Returns whether it did. */
  #takeInline({ conv: id, eseq, since, msgs }: Head): boolean {
    const conv = this.#archive.get(id);
    // While `behind` is set, a fetch is pending or due.
    if (!conv?.eseq || conv.behind || since == null || !msgs || conv.eseq < since) return false;
    // The list can have a later state of the others.
    const unseen = msgs.filter(({ cseq }) => cseq > conv.head);
    this.merge(this.#archive.put({ ...conv, eseq: Math.max(conv.eseq, eseq) }), unseen, 0);
    return true;
  }

  /** An event outdates the summary of its conversation if a request for one may be pending. */
  #outdate(event: Event): void {
    if (!("conv" in event) || !SUMMARIZED.includes(event.k)) return;
    const conv = this.#archive.get(event.conv);
    if (conv?.stale) this.#archive.invalidate(conv.id);
    if (conv || event.k === "conv") return;
    const [oldest] = this.#skipped.add(event.conv);
    if (oldest && this.#skipped.size > STRANGE_MAX) this.#skipped.delete(oldest);
  }

  #state(before: Kept, wire: WireConversation): void {
    const [read, told] = [Math.max(before.read, wire.read), Math.max(before.told, wire.read)];
    const conv = this.#archive.put({ ...before, ...summaryOf(wire, this.#clock.unix(), before), read, told });
    if (conv.rules !== before.rules || conv.role !== before.role) this.#outbox.resume(nameOf(conv));
    if (wire.eseq && (wire.head > conv.head || wire.eseq > conv.eseq)) {
      this.#archive.pins.invalidate(conv.id);
      this.#behind(conv, wire.head, wire.eseq);
    }
    // A replay can repeat one from before the snapshot.
    if (hasUncounted(conv, this.#archive.list(conv.id))) this.#archive.recount(conv.id);
  }

  /** Pins are tracked whether or not their conversation is listed here. */
  #updatePins(event: Event): void {
    const { pins, user } = this.#archive;
    if (event.k === "pin") pins.set(event.conv, event.cseq, event.on);
    else if (event.k === "del" || event.k === "hide") pins.remove(event.conv, (cseq) => cseq === event.cseq);
    else if (event.k === "clear") pins.remove(event.conv, (cseq) => cseq <= event.upto);
    // A large group announces a pin only with `head`.
    else if (event.k === "head") pins.invalidate(event.conv);
    else if (event.k === "member" && event.user === user && endsMembership(event.op)) pins.forget(event.conv);
  }

  #clear(conv: Kept, upto: number): void {
    if (upto <= (conv.cleared ?? 0)) return;
    this.#archive.put({ ...conv, cleared: upto });
    this.#archive.setList(conv.id, hideUpTo(this.#archive.list(conv.id), upto));
    this.#archive.notices.set(conv.id, this.#archive.notices.list(conv.id).filter(({ after }) => after > upto));
    this.#archive.recount(conv.id);
    this.#effects.tell({ kind: "cleared", conv: conv.id, upto });
  }

  /** The answer to what {@link Kept.behind} asked for; `since` is where it began, 0 for the newest page. */
  pulled(id: string, page: Page, asked: NonNullable<Kept["behind"]>, since: number): void {
    const conv = this.#archive.get(id);
    if (!conv) return;
    const oldest = this.#archive.list(id)[0];
    // Without any message here, the head is what an introduction said: that one has not been seen.
    const newsFrom = !asked.eseq ? Infinity : oldest ? conv.head + 1 : Math.min(conv.head, asked.first ?? Infinity);
    // What changed since is anywhere; of what lies before the list nothing is shown.
    const first = since ? (oldest?.cseq ?? conv.head + 1) : (page.msgs[0]?.cseq ?? 0);
    this.#archive.notices.add(id, page.notices);
    // What was written after the request comes by an event of its own, as news.
    this.merge(conv, page.msgs.filter(({ cseq }) => cseq >= first && (since || cseq <= asked.cseq)), newsFrom);
    for (const { cseq, re, deleted } of since ? page.msgs : []) {
      if (cseq <= conv.head) this.#effects.tell({ kind: "amended", conv: id, cseq });
      if (deleted) this.#archive.repliesChanged(id, re);
    }
    if (!since && asked.eseq) this.#effects.tell({ kind: "skipped", conv: id });
    // What is older than the newest page may have changed without our knowing.
    if (!since) this.#archive.setList(id, this.#archive.list(id).filter((message) => message.cseq >= first));
    const after = this.#archive.get(id)!;
    const eseq = Math.max(after.eseq, since ? (page.eseq ?? 0) : asked.eseq);
    const goesOn = (since && page.more && eseq > since) || after.behind !== asked;
    this.#archive.put({ ...after, eseq, behind: goesOn ? after.behind : undefined });
    if (!since && hasUncounted(after, this.#archive.list(id))) this.#archive.recount(id);
  }

  /** Everything that was missed is here: what is still unread is news. */
  live(): void {
    this.#news = this.#news.filter(({ conv, cseq }) => {
      const message = this.#archive.message(conv, cseq);
      const isNew = message && !message.deleted && cseq > (this.#archive.get(conv)?.read ?? cseq);
      if (isNew && !message.streaming) this.#effects.tell({ kind: "incoming", conv, message });
      // Like its push, it waits for its final text.
      return isNew && message.streaming;
    });
  }

  #introduce(wire: WireConversation, ts: number, before?: Kept): void {
    const { conv: id, kind, head } = wire;
    // The server shows what is at hand; the rest is fetched.
    const last = wire.last ?? [];
    const shown = last.at(-1)?.cseq;
    const read = Math.min(head, Math.max(wire.read, before?.read ?? 0));
    const theirs = (kind: "read" | "dlvd") => Math.max(wire.peer?.[kind] ?? 0, before?.theirs[kind] ?? 0);
    const conv = this.#archive.put({
      id,
      kind,
      with: wire.with ?? undefined,
      other: wire.other ?? undefined,
      ...summaryOf(wire, this.#clock.unix()),
      head: shown ?? head,
      read,
      told: wire.read,
      theirs: { read: theirs("read"), dlvd: theirs("dlvd") },
      behind: (shown ?? 0) < head ? { cseq: head, eseq: 0 } : undefined,
      // Messages that are missing after `last` precede that event.
      eseq: (shown ?? head) === head ? (wire.eseq ?? 0) : 0,
      origin: shown ?? head,
      ts,
      cleared: before?.cleared && Math.min(before.cleared, head),
      stale: this.#skipped.delete(id) ? 1 : undefined,
      lacksNotices: head,
    });
    // The complete list follows the events, which a page can predate.
    const user = conv.with ?? conv.other;
    if (user && !this.#archive.blocks.isComplete) this.#archive.blocks.set(user, !!wire.blocked);
    // What the server confirmed is among the messages up to the head, or before those that are here.
    this.#outbox.settle(nameOf(conv), conv.head);
    this.merge(conv, last);
  }

  /** Unread messages are news from this number on. */
  merge(conv: Kept, page: readonly WireMessage[], newsFrom = Infinity): void {
    if (!page.length) return;
    const list = merge(this.#archive.list(conv.id), page.map((message) => this.placed(conv, message)));
    this.#archive.setList(conv.id, this.amended(conv.id, list));
    let { head, read, told } = conv;
    for (const message of page) {
      if (message.cseq > conv.head) this.#archive.repliesChanged(conv.id, message.re);
      head = Math.max(head, message.cseq);
      if (message.from === this.#archive.user) {
        // The server takes it so, too.
        read = Math.max(read, message.cseq);
        told = Math.max(told, message.cseq);
      } else if (message.cseq >= newsFrom && message.cseq > read) {
        this.#news = [...this.#news.slice(1 - NEWS_MAX), { conv: conv.id, cseq: message.cseq }];
      }
    }
    const after = this.#archive.put({ ...conv, head, read, told, ts: list.at(-1)!.ts });
    this.#outbox.settle(nameOf(conv), head);
    // Who answers has read what was there; for others no event says so.
    const answer = conv.kind === "direct" ? page.filter(({ from, system }) => from !== this.#archive.user && !system).at(-1) : undefined;
    if (answer) this.#watermark(after, answer.from, answer.cseq, "read");
  }

  /** One's own message is in its place now, and in the outbox no more. */
  placed(conv: Kept, message: WireMessage): Placed {
    if (message.from === this.#archive.user && message.mid) this.#outbox.arrived(message.mid, { conv: conv.id, cseq: message.cseq, ts: message.ts });
    this.#outbox.copies.seen(message, "page");
    const here = this.#archive.read(conv, message);
    this.#archive.watch(conv.id, here);
    return here;
  }

  /** Applies the changes that a page may predate. */
  amended(id: string, list: readonly Placed[]): readonly Placed[] {
    const visible = hideUpTo(list, this.#archive.get(id)?.cleared ?? 0);
    return this.#amendments.reduce((list, change) => (change.conv === id ? amend(list, change) : list), visible);
  }

  #behind(conv: Kept, cseq: number, eseq: number): void {
    const behind = { cseq: Math.max(cseq, conv.behind?.cseq ?? 0), eseq: Math.max(eseq, conv.behind?.eseq ?? 0), first: conv.behind?.first ?? cseq };
    this.#archive.put({ ...conv, behind });
  }

  #watermark(conv: Kept, user: string, upto: number, kind: "read" | "dlvd"): void {
    if (user === this.#archive.user) {
      if (kind === "dlvd") return;
      this.#archive.put({ ...conv, read: Math.max(conv.read, upto), told: Math.max(conv.told, upto) });
      this.#archive.recount(conv.id);
      return;
    }
    if (conv.kind === "group" || upto <= conv.theirs[kind]) return;
    const after = this.#archive.put({ ...conv, theirs: { ...conv.theirs, [kind]: upto } });
    const restate = (message: Placed) => {
      const state = this.#archive.state(after, message.from, message.cseq);
      return state === message.state ? message : { ...message, state };
    };
    const list = this.#archive.list(conv.id);
    // Each message of the other user comes here, so only those above the old watermark are checked.
    if (list.slice(indexFrom(list, conv.theirs[kind])).some((message) => restate(message) !== message)) this.#archive.setList(conv.id, list.map(restate));
  }

  #member(conv: Kept, event: Extract<Event, { k: "member" }>): void {
    const { user, op, role } = event;
    const isOwn = user === this.#archive.user;
    if (isOwn && endsMembership(op)) {
      this.#outbox.settle(conv.id);
      this.#archive.remove(conv.id);
      return this.#archive.setMembers(conv.id, undefined);
    }
    this.#notice(conv, event);
    if (isOwn && role && (op === "add" || op === "role")) {
      this.#archive.put({ ...conv, role: role as Member["role"] });
      this.#outbox.resume(conv.id);
    }
    // The summary that is here may include this change already, so the count cannot follow from it.
    if (!isOwn && (op === "add" || endsMembership(op))) this.#archive.invalidate(conv.id);
  }

  #notice(conv: Kept, event: Change): void {
    this.#archive.notices.add(conv.id, [{ ...event, after: Math.max(conv.head, conv.behind?.cseq ?? 0) }]);
  }
}

function endsMembership(op: string): boolean {
  return op === "remove" || op === "leave";
}
