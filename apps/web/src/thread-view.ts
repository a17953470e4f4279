/** A message and all that answer it, beside the conversation or, on a narrow screen, in front of it. */
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { arrange, describeFailure } from "chatcells/ui";
import { Composer } from "./composer.ts";
import { h, iconButton, setText } from "./dom.ts";
import { acceptDrops } from "./drop.ts";
import { MessageActions } from "./message-actions.ts";
import { MessageRows } from "./message-rows.ts";
import { storeOf } from "./message-store.ts";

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
  /** The `cseq` of each reply that the server has found. */
  #found: readonly number[] | undefined;
  #problem: string | undefined;
  #messages: readonly Message[] = [];

  constructor(chat: ChatClient, place: string, root: number, host: ThreadHost) {
    this.#chat = chat;
    this.#place = place;
    this.root = root;
    this.#composer = new Composer(chat, place, { thread: root, sent: () => this.#toEnd(), editLast: () => this.#actions.editLast(this.#messages) });
    const find = (cseq: number | undefined): Message | undefined => (cseq === undefined || cseq === root ? undefined : storeOf(chat).find(place, cseq));
    this.#actions = new MessageActions(chat, place, { composer: this.#composer, thread: root, find, jumpTo: (cseq) => host.jumpTo(cseq) });
    this.#rows = new MessageRows("Replies", this.#actions);
    this.#scroller = h("div", { class: "scroller" }, this.#rows.element);
    this.#close = iconButton("close", "Close thread", () => host.closeThread());
    const header = h("header", { class: "bar" }, h("div", { class: "title" }, h("h1", {}, "Thread"), this.#count), this.#close);
    this.element = h("section", { class: "thread", "aria-label": "Thread" }, header, this.#scroller, this.#composer.element, this.#composer.substitute);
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

  /** Finds the replies that are older than the client's messages. */
  async load(): Promise<void> {
    try {
      const replies = await this.#chat.thread(this.#place, this.root, { signal: this.#closing.signal });
      storeOf(this.#chat).add(replies);
      this.#found = replies.map(({ cseq }) => cseq);
      this.#problem = replies.incomplete && "Some older replies may be missing.";
    } catch (error) {
      this.#problem = describeFailure("load all replies", error);
    }
    if (!this.#closing.signal.aborted) this.update();
  }

  update(): void {
    const [store, newest] = [storeOf(this.#chat), this.#chat.messages(this.#place)];
    const older = (this.#found ?? []).filter((cseq) => cseq < (newest[0]?.cseq ?? Infinity)).flatMap((cseq) => store.readable(this.#place, cseq) ?? []);
    const root = store.find(this.#place, this.root);
    const messages = [...(root ? [root] : []), ...older, ...newest.filter(({ re, deleted }) => re === this.root && !deleted)];
    this.#messages = messages;
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    this.#rows.render(arrange(messages, 0, messages.length, { root: this.root }));
    if (scrollHeight - scrollTop - clientHeight <= END_PX) this.#toEnd();
    const replies = messages.filter(({ cseq }) => cseq !== this.root).length;
    const count = this.#problem ?? (this.#found ? `${replies || "No"} ${replies === 1 ? "reply" : "replies"}` : "Loading…");
    setText(this.#count, count);
    this.#composer.update("Reply in thread");
  }

  #toEnd(): void {
    this.#scroller.scrollTop = this.#scroller.scrollHeight;
  }
}
