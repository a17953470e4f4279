/**
 * The messages of one conversation that are here, without gaps, and how further ones are fetched.
 *
 * These are usually the client's newest messages. To show one far back, it fetches a window around it instead. The window grows
 * as the user scrolls, until it joins the client's messages.
 */
import type { ChatClient, GroupNotice, ClientMessage as Message } from "../client/types.ts";
import { indexOf } from "./arrange.ts";
import { MessageSource } from "./message-source.ts";
import type { MessageStore } from "./message-store.ts";
import { batched, isSame, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";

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

export class History extends MessageSource {
  readonly #chat: ChatClient;
  readonly #store: MessageStore;
  #window: Window | undefined;
  /** Opening a chat clears its unread mark, but a mark that another device sets later stays. */
  #clearsMark = true;
  #older: Promise<boolean> | undefined;
  #newer: Promise<boolean> | undefined;
  /** The first message that there is, once it is known. */
  #beginning: number | undefined;
  /** Counts the changes of place, so that a late answer does not undo a later one. */
  #moves = 0;

  constructor({ chat, messages }: ChatModels, place: string) {
    super(place);
    this.#chat = chat;
    this.#store = messages;
  }

  override get notices(): readonly GroupNotice[] {
    return this.#chat.notices(this.place);
  }

  override get isCurrent(): boolean {
    return this.#chat.connection.state === "live" && !(this.#chat.conversation(this.place)?.id ?? "user:").startsWith("user:");
  }

  listen(changed: () => void): Stop {
    const isThis = (conv: string): boolean => conv === this.place || conv === this.#chat.conversation(this.place)?.id;
    const basis = (): unknown[] => [this.notices, this.isCurrent];
    const changedSoon = batched(changed);
    let before = basis();
    const stopClient = this.#chat.listen((update) => {
      if (update.kind === "cleared" && isThis(update.conv)) this.#window = undefined;
      if (!isSame(before, basis())) changedSoon();
      before = basis();
    });
    const stopStore = this.#store.listen((conv) => isThis(conv) && changed());
    return () => {
      stopClient();
      stopStore();
    };
  }

  override firstUnread(): number | undefined {
    const { unread = 0, read = 0 } = this.#chat.conversation(this.place) ?? {};
    // Where the following messages are not here yet, it is the next number.
    return unread > 0 ? (this.covers(read + 1) && this.messages[indexOf(this.messages, read + 1)]?.cseq) || read + 1 : undefined;
  }

  override markRead(seen: number): void {
    const upto = Math.min(seen, this.#head);
    if (upto > (this.#chat.conversation(this.place)?.read ?? 0) || this.#clearsMark) this.#chat.markRead(this.place, upto);
    this.#clearsMark = false;
  }

  override quoted(cseq: number): Message | undefined {
    return this.#store.find(this.place, cseq);
  }

  refresh(): void {
    const newest = this.#chat.messages(this.place);
    const window = this.#window;
    const first = newest[0]?.cseq ?? Infinity;
    this.isDetached = window !== undefined && window.upto < Math.min(first - 1, this.#head);
    const older = window?.cseqs.flatMap((cseq) => (cseq < first && this.#store.find(this.place, cseq)) || []);
    this.messages = older === undefined ? newest : this.isDetached ? older : older.concat(newest);
  }

  /** Drops the window. */
  override toNewest(): void {
    this.#moves += 1;
    this.#window = undefined;
    this.refresh();
  }

  override get start(): number {
    const first = this.messages[0]?.cseq;
    return this.#window?.from ?? (first !== undefined && first === this.#beginning ? 0 : (first ?? Infinity));
  }

  override covers(cseq: number): boolean {
    return this.start <= cseq && (!this.isDetached || cseq <= (this.#window?.upto ?? 0));
  }

  override loadOlder(): Promise<boolean> {
    // Callers share one request.
    this.#older ??= this.#loadOlder().finally(() => {
      this.#older = undefined;
    });
    return this.#older;
  }

  override loadNewer(): Promise<boolean> {
    this.#newer ??= this.#loadNewer().finally(() => {
      this.#newer = undefined;
    });
    return this.#newer;
  }

  /** Fetches the surroundings of a message. False: the server cannot be reached, or the user has gone elsewhere meanwhile. */
  override async reach(cseq: number): Promise<boolean> {
    const move = ++this.#moves;
    const isNear = (): boolean => {
      const distance = (this.messages[0]?.cseq ?? this.#head + 1) - cseq;
      return distance > 0 && distance <= NEAR_MAX;
    };
    while (move === this.#moves && !this.covers(cseq) && isNear() && (await this.loadOlder()));
    if (move !== this.#moves || this.covers(cseq)) return move === this.#moves;
    const isAmongNewest = (this.#chat.messages(this.place)[0]?.cseq ?? Infinity) <= cseq;
    try {
      const window = isAmongNewest ? undefined : await this.#fetchAround(cseq);
      if (move !== this.#moves) return false;
      this.#window = window;
    } catch (error) {
      this.error = error;
      return false;
    }
    this.refresh();
    return true;
  }

  get #head(): number {
    return this.#chat.conversation(this.place)?.head ?? 0;
  }

  async #fetchAround(cseq: number): Promise<Window> {
    const window: Window = { cseqs: [], from: cseq, upto: cseq - 1 };
    await Promise.all([this.#extendBack(window), this.#extendForward(window)]);
    return window;
  }

  async #extendBack(window: Window): Promise<void> {
    const { messages, more } = await this.#chat.history(this.place, { before: window.from }, PAGE_LEN);
    this.#store.add(messages);
    window.cseqs = [...messages.map(({ cseq }) => cseq), ...window.cseqs];
    window.from = more ? (messages[0]?.cseq ?? Math.max(0, window.from - PAGE_LEN)) : 0;
  }

  async #extendForward(window: Window): Promise<void> {
    const head = this.#head;
    const { messages, more } = await this.#chat.history(this.place, { after: window.upto }, PAGE_LEN);
    this.#store.add(messages);
    window.cseqs = [...window.cseqs, ...messages.map(({ cseq }) => cseq)];
    window.upto = Math.max(messages.at(-1)?.cseq ?? Math.min(head, window.upto + PAGE_LEN), more ? window.upto + 1 : head);
  }

  async #loadOlder(): Promise<boolean> {
    const first = this.messages[0]?.cseq;
    const window = this.#window;
    if (window ? window.from === 0 : first !== undefined && first === this.#beginning) return false;
    try {
      let more = true;
      for (let page = 0; more && page < EMPTY_PAGES_MAX && this.messages[0]?.cseq === first; page += 1) {
        more = window ? await this.#extendBack(window).then(() => window.from > 0) : await this.#chat.loadOlder(this.place);
        this.refresh();
      }
      if (!more && !this.#window) this.#beginning = this.messages[0]?.cseq;
      this.error = undefined;
    } catch (error) {
      // The next scroll tries again.
      this.error = error;
    }
    return this.messages[0]?.cseq !== first;
  }

  async #loadNewer(): Promise<boolean> {
    if (!this.isDetached || !this.#window) return false;
    try {
      await this.#extendForward(this.#window);
      this.error = undefined;
    } catch (error) {
      // The next scroll tries again.
      this.error = error;
      return false;
    }
    this.refresh();
    return true;
  }
}
