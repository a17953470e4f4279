/** A message and all that answer it, beside the conversation or, on a narrow screen, in front of it. */
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { arrange } from "./arrange.ts";
import { Composer } from "./composer.ts";
import { defined } from "./defined.ts";
import { h, iconButton } from "./dom.ts";
import { acceptDrops } from "./drop.ts";
import { MessageActions } from "./message-actions.ts";
import { MessageRows } from "./message-rows.ts";
import { explain } from "./notice.ts";

/** Who is this close to the end sees new replies come in. */
const END_PX = 40;

export interface ThreadHost {
  /** Shows the message in its conversation. */
  jumpTo(cseq: number): void;
  closeThread(): void;
}

export class ThreadView {
  readonly element: HTMLElement;
  readonly root: number;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #actions: MessageActions;
  readonly #rows: MessageRows;
  readonly #composer: Composer;
  readonly #scroller: HTMLElement;
  readonly #count = h("p", { role: "status" });
  readonly #close: HTMLElement;
  readonly #closing = new AbortController();
  /** The thread as the server had it. Where the client has the same messages, its copies are newer. */
  #fetched: readonly Message[] | undefined;
  #problem: string | undefined;
  #messages: readonly Message[] = [];

  constructor(chat: ChatClient, place: string, root: number, host: ThreadHost) {
    this.#chat = chat;
    this.#place = place;
    this.root = root;
    this.#composer = new Composer(chat, place, { thread: root, sent: () => this.#toEnd(), editLast: () => this.#actions.editLast(this.#messages) });
    const find = (cseq: number | undefined): Message | undefined => chat.messages(place).find((message) => cseq !== undefined && message.cseq === cseq);
    this.#actions = new MessageActions(chat, place, { composer: this.#composer, thread: root, find, jumpTo: (cseq) => host.jumpTo(cseq) });
    this.#rows = new MessageRows("Replies", this.#actions);
    this.#scroller = h("div", { class: "scroller" }, this.#rows.element);
    this.#close = iconButton("close", "Close thread", () => host.closeThread());
    const header = h("header", { class: "bar" }, h("div", { class: "title" }, h("h1", {}, "Thread"), this.#count), this.#close);
    this.element = h("section", { class: "thread", "aria-label": "Thread" }, header, this.#scroller, this.#composer.element);
    this.element.addEventListener("keydown", (event) => {
      if (event.key === "Escape" && !(event.target as Element).closest("[popover]")) host.closeThread();
    });
    acceptDrops(this.element, this.#composer);
  }

  /** To be called once it is in the page. */
  open(): void {
    this.update();
    this.#close.focus();
    this.#composer.open();
    void this.load();
  }

  close(): void {
    this.#closing.abort();
    this.#composer.close();
    this.#actions.close();
    this.element.remove();
  }

  /** Fetches the thread, also again after changes that the client could not apply. */
  async load(): Promise<void> {
    try {
      const replies = this.#chat.thread(this.#place, this.root, { signal: this.#closing.signal });
      const [root, answers] = await Promise.all([this.#chat.loadMessage(this.#place, this.root), replies]);
      this.#fetched = root ? [root, ...answers] : answers;
      this.#problem = undefined;
    } catch (error) {
      this.#problem = `Some replies may be missing. ${explain(error)}`;
    }
    if (!this.#closing.signal.aborted) this.update();
  }

  /** A message was edited or deleted, or its reactions have changed. */
  amended(cseq: number): void {
    if (cseq < this.#firstListed() && this.#fetched?.some((message) => message.cseq === cseq)) void this.load();
  }

  update(): void {
    const first = this.#firstListed();
    const older = (this.#fetched ?? []).filter(({ cseq, exp = Infinity }) => defined(cseq) < first && exp > Date.now());
    const newer = this.#chat.messages(this.#place).filter(({ cseq, re, deleted }) => cseq === this.root || (re === this.root && !deleted));
    const messages = [...older, ...newer];
    this.#messages = messages;
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    this.#rows.render(arrange(messages, 0, messages.length, { root: this.root }));
    if (scrollHeight - scrollTop - clientHeight <= END_PX) this.#toEnd();
    const replies = messages.filter(({ cseq }) => cseq !== this.root).length;
    const count = this.#problem ?? (this.#fetched ? `${replies || "No"} ${replies === 1 ? "reply" : "replies"}` : "Loading…");
    if (this.#count.textContent !== count) this.#count.textContent = count;
    this.#composer.update("Reply in thread");
  }

  #firstListed(): number {
    return this.#chat.messages(this.#place)[0]?.cseq ?? Infinity;
  }

  #toEnd(): void {
    this.#scroller.scrollTop = this.#scroller.scrollHeight;
  }
}
