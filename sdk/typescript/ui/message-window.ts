/**
 * The part of a list of messages that a view renders: it opens at the first unread message, grows in both directions, and marks as read
 * what has been on the screen.
 *
 * The view renders `rows`, performs each new `scroll` once, and then calls `viewed`, as it does after each scroll. Without a new `scroll`,
 * it keeps the messages on the screen in their place. A read mark covers all earlier messages, so nothing counts as read while the screen
 * has skipped the first unread one.
 */
import type { ClientMessage } from "../client/types.ts";
import { arrange, indexOf, type Row } from "./arrange.ts";
import type { ShownMessage } from "./change-effects.ts";
import type { MessageSource } from "./message-source.ts";
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";

/** How many messages come in at an edge: more than a screen full, and few enough that rendering them causes no pause. */
const STEP = 30;
/** All that a tall screen shows, with the edges and a step beyond it. */
const WINDOW_MAX = 120;

export type WindowRow = Exclude<Row, { kind: "message" }> | (Extract<Row, { kind: "message" }> & { readonly message: ShownMessage; readonly quoted: ClientMessage | undefined });

/** `unread`: the row `new` goes to the top. `hit`: that message goes to the middle, and is highlighted. `top`: it goes to the top. */
export type Scroll = { readonly to: "end" | "unread" } | { readonly to: "hit" | "top"; readonly cseq: number };

export interface WindowState {
  /** Oldest first. */
  readonly rows: readonly WindowRow[];
  /** A new object for each request. */
  readonly scroll: Scroll;
  /** The screen shows the newest message, and follows new ones. */
  readonly isAtEnd: boolean;
  /** Unread messages lie above the screen, and are kept unread. */
  readonly hasSkipped: boolean;
}

export interface Viewport {
  /** The latest request that the view has performed. */
  readonly scroll: Scroll;
  /** The `cseq` of the first message that is on the screen at least in part, and of the last one whose end is. */
  readonly first: number | undefined;
  readonly last: number | undefined;
  /** The screen is within about its own height of the first or the last row. */
  readonly isNearStart: boolean;
  readonly isNearEnd: boolean;
  /** It shows the end of the last row. */
  readonly isAtEnd: boolean;
  /** The user can see it: the application is in the foreground, and nothing covers the view. */
  readonly isWatched: boolean;
}

export class MessageWindow<Source extends MessageSource = MessageSource> extends Model<WindowState> {
  readonly source: Source;
  readonly #models: ChatModels;
  /** The window begins at this `cseq`. Infinity: in the outbox. */
  #from = Infinity;
  /** The window ends before this `cseq`. Undefined: it has the newest message, and whatever comes after it. */
  #to: number | undefined;
  /** The first message that was unread on opening. */
  #newFrom: number | undefined;
  #scroll: Scroll = { to: "end" };
  #viewport: Viewport | undefined;
  #isAtEnd = true;
  /** The screen has moved without the user, and has not shown the first unread message or an earlier one since. */
  #maySkip = false;
  #hasSkipped = false;
  /** The message whose surroundings are being fetched. Meanwhile the rows stay as they are, and nothing counts as read. */
  #goal: { readonly cseq: number } | undefined;
  /** Only older messages are here yet, and the client fetches the new ones by itself: a large group only reports that there are some. */
  #awaitsUnread = false;
  /** It has gone to where reading begins. Until then, the end of the list says nothing about what was read. */
  #isPlaced = false;
  #rows: readonly WindowRow[] = [];

  constructor(models: ChatModels, source: Source) {
    super();
    this.#models = models;
    this.source = source;
    source.refresh();
    this.#open();
  }

  /** The view reports what it shows. */
  viewed(viewport: Viewport): void {
    if (viewport.scroll !== this.#scroll || this.#goal) return;
    const { source } = this;
    const [from, to] = this.#range();
    const hasLast = to === source.messages.length;
    this.#viewport = viewport;
    this.#isAtEnd = hasLast && viewport.isAtEnd && !source.isDetached;
    if (!this.#awaitsUnread) this.#maySkip &&= (viewport.first ?? 0) > (source.firstUnread() ?? Infinity);
    this.#hasSkipped = this.#maySkip && !this.#awaitsUnread;
    if (viewport.isWatched && this.#isPlaced && source.isCurrent) source.markRead(this.#maySkip || this.#awaitsUnread ? 0 : this.#isAtEnd ? Infinity : (viewport.last ?? 0));
    if (viewport.isNearStart && from > 0) {
      this.#show(from - STEP, Math.min(to, from - STEP + WINDOW_MAX));
    } else {
      if (viewport.isNearStart) this.#load(source.loadOlder());
      if (viewport.isNearEnd && hasLast) this.#load(source.loadNewer());
      else if (viewport.isNearEnd) this.#show(Math.max(from, to + STEP - WINDOW_MAX), to + STEP);
    }
    this.changed();
  }

  /** Shows a message, such as a search result or a quoted one. False: it is gone, or could not be fetched. */
  async jumpTo(cseq: number): Promise<boolean> {
    this.#isPlaced = true;
    this.#newFrom ??= this.source.firstUnread();
    const there = await this.#goTo(cseq, (there) => ({ to: there === cseq ? "hit" : "top", cseq: there }));
    return there === cseq;
  }

  /** False: it could not be fetched. */
  async toFirstUnread(): Promise<boolean> {
    const scrollTo = (there: number): Scroll => {
      this.#newFrom = there;
      return { to: "unread" };
    };
    return (await this.#goTo(this.source.firstUnread() ?? 0, scrollTo)) !== undefined;
  }

  /** The user's own choice to skip whatever is unread, which marks it as read. */
  toEnd(): void {
    const { source } = this;
    const isFar = source.isDetached || this.#to !== undefined;
    this.#goal = undefined;
    if (this.#isPlaced && source.isCurrent) source.markRead(Infinity);
    source.toNewest();
    this.#showEnd(isFar ? source.messages.length - STEP : this.#range()[0]);
    this.changed();
  }

  protected compute(): WindowState {
    return { rows: this.#rows, scroll: this.#scroll, isAtEnd: this.#isAtEnd, hasSkipped: this.#hasSkipped };
  }

  protected override start(): Stop[] {
    const update = (): void => {
      this.#update();
      this.changed();
    };
    const stops = [this.source.listen(update), this.#models.changes.subscribe(update)];
    this.#update();
    return stops;
  }

  /** Goes to the first unread message, or else to the end. */
  #open(): void {
    const { source } = this;
    const newFrom = source.firstUnread();
    const isHere = source.find(newFrom) !== undefined;
    const newest = source.messages[indexOf(source.messages, Infinity) - 1]?.cseq;
    this.#newFrom = newFrom;
    this.#awaitsUnread = newFrom !== undefined && !isHere && newest !== undefined && newest < newFrom;
    if (newFrom !== undefined && isHere) this.#showAround(newFrom, { to: "unread" });
    else this.#showEnd(source.messages.length - STEP);
    if (this.isActive && newFrom !== undefined && !isHere && !this.#awaitsUnread) void this.toFirstUnread();
  }

  #update(): void {
    const { source } = this;
    source.refresh();
    if (this.#goal) return;
    // A user who has not scrolled away begins to read at the first unread message.
    const isPlacing = !this.#isPlaced && source.isCurrent;
    this.#isPlaced ||= isPlacing;
    if (this.#isAtEnd && (isPlacing || this.#awaitsUnread)) {
      this.#open();
      return;
    }
    this.#awaitsUnread = false;
    if (this.#isAtEnd && source.isDetached) source.toNewest();
    const [from, to] = this.#range();
    const top = this.#viewport?.scroll === this.#scroll ? this.#viewport.first : undefined;
    if (this.#isAtEnd) this.#showEnd(Math.max(Math.min(from, to - STEP), to - WINDOW_MAX));
    // After a snapshot, or far behind a large group, the client starts again with the newest page. What was being read is fetched again.
    else if (top !== undefined && !source.covers(top)) void this.#goTo(top, (cseq) => ({ to: "top", cseq }));
    else this.#show(from, Math.min(to, from + 2 * WINDOW_MAX));
  }

  /** Resolves to that message, or to a neighbour if it is gone. `undefined`: it could not be fetched. */
  async #goTo(cseq: number, scrollTo: (there: number) => Scroll): Promise<number | undefined> {
    const { source } = this;
    const goal = { cseq };
    this.#goal = goal;
    const isReached = await source.reach(cseq);
    // The user has gone elsewhere meanwhile.
    if (this.#goal !== goal) return cseq;
    this.#goal = undefined;
    this.#awaitsUnread = false;
    const { messages } = source;
    const there = isReached ? (messages[indexOf(messages, cseq)]?.cseq ?? messages[indexOf(messages, Infinity) - 1]?.cseq) : undefined;
    if (there !== undefined) this.#showAround(there, scrollTo(there));
    else if (!source.find(this.#viewport?.first)) this.#showEnd(messages.length - STEP);
    else this.#show(...this.#range());
    this.changed();
    return there;
  }

  /** The new rows make the view report again, which brings the fetched messages into the window. */
  #load(loading: Promise<boolean>): void {
    const { start, error } = this.source;
    void loading.then((hasGrown) => {
      // Notices can precede the first message that is left.
      if (this.#goal || !(hasGrown || start !== this.source.start || !error !== !this.source.error)) return;
      this.#update();
      this.changed();
    });
  }

  #showEnd(from: number): void {
    this.#show(from, this.source.messages.length);
    [this.#scroll, this.#isAtEnd, this.#maySkip] = [{ to: "end" }, true, true];
  }

  #showAround(cseq: number, scroll: Scroll): void {
    const index = indexOf(this.source.messages, cseq);
    this.#show(index - STEP, index + STEP);
    [this.#scroll, this.#isAtEnd, this.#maySkip] = [scroll, false, true];
  }

  #range(): [from: number, to: number] {
    const { messages } = this.source;
    return [indexOf(messages, this.#from), this.#to === undefined ? messages.length : indexOf(messages, this.#to)];
  }

  #show(first: number, end: number): void {
    const { source } = this;
    const { messages, isDetached, notices, root, place } = source;
    const [from, to] = [Math.max(0, first), Math.min(messages.length, end)];
    this.#from = messages[from]?.cseq ?? Infinity;
    if (to < messages.length) this.#to = messages[to]?.cseq ?? Infinity;
    else this.#to = isDetached ? (messages.at(-1)?.cseq ?? 0) + 1 : undefined;
    // Without any message, every notice has its place.
    const start = source.start === Infinity ? 0 : source.start;
    const shown = (message: ClientMessage): ShownMessage => this.#models.changes.message(place, message);
    this.#rows = arrange(messages, from, to, { newFrom: this.#newFrom, notices, start, isDetached, root }).map((row): WindowRow => {
      if (row.kind !== "message") return row;
      const { re, deleted } = row.message;
      const quoted = re === undefined || re === root || deleted ? undefined : source.quoted(re);
      return { ...row, message: shown(row.message), quoted: quoted && shown(quoted) };
    });
  }
}
