/**
 * The messages of one conversation, of which only a window around what is on the screen is in the DOM.
 *
 * Whatever happens above, what is being read stays where it is. A read mark covers all earlier messages, so nothing counts as seen
 * while the screen has skipped the first unread one.
 */
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { arrange, indexOf } from "chatcells/ui";
import { batched, h } from "./dom.ts";
import type { History } from "./history.ts";
import { MessageRows } from "./message-rows.ts";
import type { Surroundings } from "./message-view.ts";

/** How many messages come in at an edge: more than a screen full, and few enough that nobody waits for them. */
const STEP = 30;
/** All that a tall screen shows, with the edges and a step beyond it. More would only be painted for nobody. */
const WINDOW_MAX = 120;
/** Closer than this to an edge, the next messages are fetched. */
const EDGE_PX = 800;
/** Who is this close to the end sees new messages come in. */
const END_PX = 40;

export class MessageList {
  readonly element: HTMLElement;
  readonly #rows: MessageRows;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #history: History;
  readonly #onscroll: () => void;
  readonly #resized = new ResizeObserver(() => this.#keepEnd());
  /** The window begins at this `cseq`. Infinity: in the outbox. */
  #from = Infinity;
  /** The window ends before this `cseq`. Undefined: it has the newest message, and whatever comes after it. */
  #to: number | undefined;
  /** The first message that was unread on opening. */
  #newFrom: number | undefined;
  /** Where history began when the rows were made. */
  #start = Infinity;
  #atEnd = true;
  /** The screen has moved without the user, and has not shown the first unread message or an earlier one since. */
  #maySkip = false;
  /** The message whose surroundings are being fetched. Meanwhile the screen stays as it is, and nothing counts as seen. */
  #goal: { readonly cseq: number } | undefined;
  /** Only older messages are here yet, and the client fetches the new ones by itself: a large group only says that there is something. */
  #waits = false;

  constructor(chat: ChatClient, place: string, history: History, around: Surroundings, onscroll: () => void) {
    this.#chat = chat;
    this.#place = place;
    this.#history = history;
    this.#onscroll = onscroll;
    this.#rows = new MessageRows("Messages", around);
    this.element = h("div", { class: "scroller" }, this.#rows.element);
    this.element.addEventListener("scroll", batched(() => this.#scrolled()), { passive: true });
    this.#resized.observe(this.element);
  }

  /** Goes to the first new message, else to the end. To be called once it is in the page: only then there is something to scroll. */
  open(): void {
    this.#history.refresh();
    const newFrom = (this.#newFrom = this.#firstUnread());
    this.#maySkip = newFrom !== undefined;
    const isMissing = newFrom !== undefined && !this.#history.find(newFrom);
    const newest = this.#messages[indexOf(this.#messages, Infinity) - 1]?.cseq;
    this.#waits = isMissing && newest !== undefined && newest < newFrom;
    if (isMissing || newFrom === undefined) {
      this.#showEnd(this.#messages.length - STEP);
      if (isMissing && !this.#waits) void this.toFirstUnread();
    } else {
      this.#showNew(newFrom);
    }
    this.#scrolled();
  }

  /** False: it could not be fetched. */
  toFirstUnread(): Promise<boolean> {
    return this.#goTo(this.#firstUnread() ?? 0, (there) => this.#showNew(there));
  }

  /** False: it is gone, or could not be fetched. */
  async jumpTo(cseq: number): Promise<boolean> {
    this.#newFrom ??= this.#firstUnread();
    let isGone = false;
    const isReached = await this.#goTo(cseq, (there) => {
      this.#showAround(there)?.scrollIntoView({ block: "center" });
      this.#rows.point(cseq);
      isGone = there !== cseq;
    });
    return isReached && !isGone;
  }

  /** `show` gets that message, or a neighbour if it is gone. False: it could not be fetched. */
  async #goTo(cseq: number, show: (there: number) => void): Promise<boolean> {
    const goal = (this.#goal = { cseq });
    const isReached = await this.#history.reach(cseq);
    if (this.#goal !== goal) return true;
    this.#goal = undefined;
    this.#waits = false;
    this.#maySkip = true;
    const there = this.#history.find(this.#history.firstAfter(cseq - 1)) ?? this.#messages[indexOf(this.#messages, Infinity) - 1];
    if (isReached && there) show(there.cseq!);
    else if (!this.#history.find(this.#topMessage()?.cseq)) this.#showEnd(this.#messages.length - STEP);
    this.#scrolled();
    return isReached;
  }

  #showNew(cseq: number): void {
    this.#newFrom = cseq;
    this.#showAround(cseq);
    this.#rows.element.querySelector(".new")?.scrollIntoView({ block: "start" });
  }

  #firstUnread(): number | undefined {
    const conversation = this.#chat.conversation(this.#place);
    return conversation && conversation.unread > 0 ? this.#history.firstAfter(conversation.read) : undefined;
  }

  /** Moves the focus to a message without scrolling. False: it is not in the DOM. */
  focus(cseq: number): boolean {
    const row = this.#rows.rowOf(cseq);
    row?.focus({ preventScroll: true });
    return row !== undefined;
  }

  close(): void {
    this.#goal = undefined;
    this.#resized.disconnect();
  }

  /** Shows the same messages with the current names. */
  redraw(): void {
    if (this.#goal) return;
    this.#show(...this.#window());
    this.#keepEnd();
  }

  /** The messages of the conversation have changed. */
  update({ isWatched }: { readonly isWatched: boolean }): void {
    const atEnd = this.#atEnd;
    if (this.#waits && atEnd && !this.#goal) return this.open();
    // One has begun to read elsewhere.
    this.#waits = false;
    this.#history.refresh();
    if (this.#goal || (!atEnd && this.#returnToPlace())) return;
    if (atEnd && this.#history.isDetached) this.#history.toNewest();
    const [from, to] = this.#window();
    if (atEnd) {
      // Messages scroll out of view while the user is away, or more arrive at once than the window holds.
      const first = this.#messages[Math.max(0, to - WINDOW_MAX)]?.cseq ?? 0;
      if (!isWatched || first > (this.#firstUnread() ?? Infinity)) this.#maySkip = true;
      this.#showEnd(Math.max(from, to - WINDOW_MAX));
    } else {
      this.#show(from, Math.min(to, from + 2 * WINDOW_MAX));
    }
    this.#scrolled();
  }

  /** After a snapshot, or far behind a large group, the client starts again with the newest page. True: what was being read is fetched again. */
  #returnToPlace(): boolean {
    if (this.#history.covers(this.#from) && !this.#history.isDetached) return false;
    const place = this.#topMessage()?.cseq;
    if (place === undefined || this.#history.covers(place)) return false;
    void this.#goTo(place, (there) => this.#showAround(there)?.scrollIntoView({ block: "start" }));
    return true;
  }

  get atEnd(): boolean {
    return this.#atEnd;
  }

  get empty(): boolean {
    return this.#messages.length === 0;
  }

  /** Unread messages lie above the screen, and are kept unread. */
  get hasSkipped(): boolean {
    return this.#maySkip && !this.#goal && !this.#waits;
  }

  /** The user's own choice to skip whatever is unread. */
  toEnd(): void {
    this.#goal = undefined;
    this.#maySkip = false;
    const wasDetached = this.#history.isDetached;
    this.#history.toNewest();
    this.#showEnd(wasDetached || this.#to !== undefined ? this.#messages.length - STEP : this.#window()[0]);
    this.#onscroll();
  }

  #showEnd(from: number): void {
    this.#show(from, this.#messages.length);
    this.element.scrollTop = this.element.scrollHeight;
    this.#atEnd = true;
  }

  /** The newest message that has been on the screen as a whole, or is gone. */
  seen(): number {
    if (this.#goal || this.#waits || this.#maySkip) return 0;
    if (this.#atEnd) return this.#chat.conversation(this.#place)?.head ?? 0;
    const edge = this.element.getBoundingClientRect().bottom + END_PX;
    const passed = this.#rows.messages().filter(({ element }) => element.getBoundingClientRect().bottom <= edge);
    return Math.max(0, ...passed.map(({ message }) => message.cseq ?? 0));
  }

  /** Gives the row of that message, which must be here. */
  #showAround(cseq: number): HTMLElement | undefined {
    const index = indexOf(this.#messages, cseq);
    this.#show(index - STEP, index + STEP);
    return this.#rows.rowOf(cseq);
  }

  get #messages(): readonly Message[] {
    return this.#history.messages;
  }

  #window(): [from: number, to: number] {
    const { length } = this.#messages;
    return [indexOf(this.#messages, this.#from), this.#to === undefined ? length : indexOf(this.#messages, this.#to)];
  }

  /** Shows `messages[from..to]` and keeps what is on the screen in its place. */
  #show(from: number, to: number): void {
    const { isDetached } = this.#history;
    from = Math.max(0, from);
    to = Math.min(this.#messages.length, to);
    this.#from = this.#messages[from]?.cseq ?? Infinity;
    if (to < this.#messages.length) this.#to = this.#messages[to]!.cseq ?? Infinity;
    else this.#to = isDetached ? (this.#messages.at(-1)?.cseq ?? 0) + 1 : undefined;
    const anchor = this.#firstVisible();
    const before = anchor?.getBoundingClientRect().top ?? 0;
    this.#start = this.#history.start;
    // Without any message, every notice has its place.
    const start = this.#start === Infinity ? 0 : this.#start;
    this.#rows.render(arrange(this.#messages, from, to, { newFrom: this.#newFrom, notices: this.#chat.notices(this.#place), start, isDetached }));
    if (anchor?.isConnected) this.element.scrollTop += anchor.getBoundingClientRect().top - before;
  }

  #firstVisible(): Element | undefined {
    const top = this.element.getBoundingClientRect().top;
    for (const element of this.#rows.element.querySelectorAll(".message")) {
      if (element.getBoundingClientRect().bottom > top) return element;
    }
    return undefined;
  }

  #topMessage(): Message | undefined {
    const top = this.#firstVisible();
    return this.#rows.messages().find(({ element }) => element === top)?.message;
  }

  #scrolled(): void {
    if (this.#goal) return this.#onscroll();
    const { scrollTop, scrollHeight, clientHeight } = this.element;
    const below = scrollHeight - scrollTop - clientHeight;
    const [from, to] = this.#window();
    const hasLast = to === this.#messages.length;
    this.#atEnd = hasLast && below <= END_PX && !this.#history.isDetached;
    // Without further messages, it may have turned out that the first unread one is gone.
    const again = (hasGrown: boolean): void => {
      if (!this.element.isConnected) return;
      if (hasGrown) return this.#scrolled();
      // Notices can precede the first message that is left.
      if (this.#start !== this.#history.start) this.redraw();
      if (this.#maySkip) this.#report();
    };
    if (scrollTop < EDGE_PX && from > 0) {
      this.#show(from - STEP, Math.min(to, from - STEP + WINDOW_MAX));
    } else {
      if (scrollTop < EDGE_PX) void this.#history.loadOlder().then(again);
      if (below < EDGE_PX && hasLast) void this.#history.loadNewer().then(again);
      else if (below < EDGE_PX) this.#show(Math.max(from, to + STEP - WINDOW_MAX), to + STEP);
    }
    this.#report();
  }

  #report(): void {
    if (this.#maySkip && !this.#waits && !this.#goal) this.#maySkip = (this.#topMessage()?.cseq ?? 0) > (this.#firstUnread() ?? Infinity);
    this.#onscroll();
  }

  /** When the window or the writing field changes its size, the newest message stays in view. */
  #keepEnd(): void {
    if (this.#atEnd) this.element.scrollTop = this.element.scrollHeight;
  }
}
