/**
 * The messages of one conversation that are here, without gaps, and how further ones are fetched.
 *
 * These are usually the client's newest messages. To show one far back, the page fetches a window around it instead. The window grows
 * as the user scrolls, until it joins the client's messages.
 */
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { indexOf } from "chatcells/ui";
import { storeOf } from "./message-store.ts";

/** Up to this many messages back, the client's list is extended. That costs five requests. */
const NEAR_MAX = 250;
/** Pages that are fetched in one go while all their messages have expired or are hidden. */
const EMPTY_PAGES_MAX = 20;
const PAGE_LEN = 50;

interface Window {
  /** Ascending. The store has the messages. */
  cseqs: readonly number[];
  /** The range of `cseq` that was fetched. Hidden and expired messages are missing from it. */
  from: number;
  upto: number;
}

export class History {
  readonly #chat: ChatClient;
  readonly #place: string;
  #messages: readonly Message[];
  #window: Window | undefined;
  #isDetached = false;
  #older: Promise<boolean> | undefined;
  #newer: Promise<boolean> | undefined;
  /** The first message that there is, once it is known. */
  #beginning: number | undefined;
  /** Counts the changes of place, so that a late answer does not undo a later one. */
  #moves = 0;

  constructor(chat: ChatClient, place: string) {
    this.#chat = chat;
    this.#place = place;
    this.#messages = chat.messages(place);
  }

  get messages(): readonly Message[] {
    return this.#messages;
  }

  /** Newer messages exist than those that are here. */
  get isDetached(): boolean {
    return this.#isDetached;
  }

  refresh(): void {
    const newest = this.#chat.messages(this.#place);
    const window = this.#window;
    const first = newest[0]?.cseq ?? Infinity;
    this.#isDetached = window !== undefined && window.upto < Math.min(first - 1, this.#head);
    const older = window?.cseqs.flatMap((cseq) => (cseq < first && storeOf(this.#chat).find(this.#place, cseq)) || []);
    this.#messages = older === undefined ? newest : this.#isDetached ? older : older.concat(newest);
  }

  /** Drops the window. */
  toNewest(): void {
    this.#moves += 1;
    this.#window = undefined;
    this.refresh();
  }

  find(cseq: number | undefined): Message | undefined {
    if (cseq === undefined) return undefined;
    const message = this.#messages[indexOf(this.#messages, cseq)];
    return message?.cseq === cseq ? message : undefined;
  }

  /** The `cseq` from which history is here, even if its first messages are gone. */
  get start(): number {
    const first = this.#messages[0]?.cseq;
    return this.#window?.from ?? (first !== undefined && first === this.#beginning ? 0 : (first ?? Infinity));
  }

  /** Whether the place of this message is among those that are here, even if the message itself is gone. */
  covers(cseq: number): boolean {
    return this.start <= cseq && (!this.#isDetached || cseq <= this.#window!.upto);
  }

  /** The first message after this one that is still there; the next number where what follows is not here yet. */
  firstAfter(cseq: number): number {
    return (this.covers(cseq + 1) && this.#messages[indexOf(this.#messages, cseq + 1)]?.cseq) || cseq + 1;
  }

  /** True: there are more than before. */
  loadOlder(): Promise<boolean> {
    // Who asks meanwhile gets the same answer.
    this.#older ??= this.#loadOlder().finally(() => (this.#older = undefined));
    return this.#older;
  }

  /** True: the window has grown. */
  loadNewer(): Promise<boolean> {
    this.#newer ??= this.#loadNewer().finally(() => (this.#newer = undefined));
    return this.#newer;
  }

  /** Fetches the surroundings of a message. False: the server cannot be reached, or the user has gone elsewhere meanwhile. */
  async reach(cseq: number): Promise<boolean> {
    const move = ++this.#moves;
    const isNear = (): boolean => {
      const distance = (this.#messages[0]?.cseq ?? this.#head + 1) - cseq;
      return distance > 0 && distance <= NEAR_MAX;
    };
    while (move === this.#moves && !this.covers(cseq) && isNear() && (await this.loadOlder()));
    if (move !== this.#moves || this.covers(cseq)) return move === this.#moves;
    const isAmongNewest = (this.#chat.messages(this.#place)[0]?.cseq ?? Infinity) <= cseq;
    try {
      const window = isAmongNewest ? undefined : await this.#fetchAround(cseq);
      if (move !== this.#moves) return false;
      this.#window = window;
    } catch {
      // Offline: the caller says so, or offers the jump again.
      return false;
    }
    this.refresh();
    return true;
  }

  get #head(): number {
    return this.#chat.conversation(this.#place)?.head ?? 0;
  }

  async #fetchAround(cseq: number): Promise<Window> {
    const window: Window = { cseqs: [], from: cseq, upto: cseq - 1 };
    await Promise.all([this.#extendBack(window), this.#extendForward(window)]);
    return window;
  }

  async #extendBack(window: Window): Promise<void> {
    const { messages, more } = await this.#chat.history(this.#place, { before: window.from }, PAGE_LEN);
    storeOf(this.#chat).add(messages);
    window.cseqs = [...messages.map(({ cseq }) => cseq), ...window.cseqs];
    window.from = more ? (messages[0]?.cseq ?? Math.max(0, window.from - PAGE_LEN)) : 0;
  }

  async #extendForward(window: Window): Promise<void> {
    const head = this.#head;
    const { messages, more } = await this.#chat.history(this.#place, { after: window.upto }, PAGE_LEN);
    storeOf(this.#chat).add(messages);
    window.cseqs = [...window.cseqs, ...messages.map(({ cseq }) => cseq)];
    window.upto = Math.max(messages.at(-1)?.cseq ?? Math.min(head, window.upto + PAGE_LEN), more ? window.upto + 1 : head);
  }

  async #loadOlder(): Promise<boolean> {
    const first = this.#messages[0]?.cseq;
    const window = this.#window;
    if (window ? window.from === 0 : first !== undefined && first === this.#beginning) return false;
    try {
      let more = true;
      for (let page = 0; more && page < EMPTY_PAGES_MAX && this.#messages[0]?.cseq === first; page += 1) {
        more = window ? await this.#extendBack(window).then(() => window.from > 0) : await this.#chat.loadOlder(this.#place);
        this.refresh();
      }
      if (!more && !this.#window) this.#beginning = this.#messages[0]?.cseq;
    } catch {
      // Offline: the next scrolling tries again.
    }
    return this.#messages[0]?.cseq !== first;
  }

  async #loadNewer(): Promise<boolean> {
    if (!this.#isDetached) return false;
    try {
      await this.#extendForward(this.#window!);
    } catch {
      // Offline: the next scrolling tries again.
      return false;
    }
    this.refresh();
    return true;
  }
}
