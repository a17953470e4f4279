/** The messages of a viewed room. They can be read, copied and opened, and only a window of them is in the DOM. */
import type { ChatClient, ClientMessage as Message, RoomState } from "chatcells";
import { arrange, indexOf, OPENING_ROOM } from "chatcells/ui";
import { Attachments } from "./attachments.ts";
import { batched, h, icon, spoken } from "./dom.ts";
import { openMenu } from "./menu.ts";
import { readingItems } from "./message-menu.ts";
import { MessageRows } from "./message-rows.ts";
import type { Surroundings } from "./message-view.ts";
import { notice } from "./notice.ts";

/** As in `message-list.ts`. */
const STEP = 30;
const WINDOW_MAX = 120;
const EDGE_PX = 800;
const END_PX = 40;

export class RoomList {
  readonly element: HTMLElement;
  readonly #scroller: HTMLElement;
  readonly #rows: MessageRows;
  readonly #attachments: Attachments;
  readonly #loadOlder: () => Promise<boolean>;
  readonly #toEnd = h("button", { type: "button", class: "to-end", hidden: true, onclick: () => this.#show(undefined) }, icon("down"), spoken("Jump to newest message"));
  readonly #listeners = new Set<(conv: string) => void>();
  readonly #place: string;
  #state: RoomState = OPENING_ROOM;
  /** The `cseq` at which the window begins. `undefined`: it follows the newest message. */
  #from: number | undefined;
  #isLoading = false;

  constructor(chat: ChatClient, place: string, loadOlder: () => Promise<boolean>) {
    this.#place = place;
    this.#loadOlder = loadOlder;
    const listen = (listener: (conv: string) => void): (() => void) => {
      this.#listeners.add(listener);
      return () => this.#listeners.delete(listener);
    };
    this.#attachments = new Attachments(chat, place, { listen, readable: (_, cseq) => this.#find(cseq) });
    this.#rows = new MessageRows("Messages", this.#surroundings(chat));
    this.#scroller = h("div", { class: "scroller" }, this.#rows.element);
    this.#scroller.addEventListener("scroll", batched(() => this.#scrolled()), { passive: true });
    this.element = h("div", { class: "body" }, this.#scroller, this.#toEnd);
  }

  update(state: RoomState): void {
    if (state.status === "live" && this.#state.status !== "live") this.#attachments.retry();
    this.#state = state;
    this.#show(this.#from);
    for (const listener of [...this.#listeners]) listener(this.#place);
  }

  close(): void {
    this.#attachments.close();
  }

  #surroundings(chat: ChatClient): Surroundings {
    const joinFirst = (): void => notice("Join the room first.");
    return {
      user: chat.user,
      isGroup: true,
      thread: undefined,
      attachments: this.#attachments,
      find: (cseq) => this.#find(cseq),
      replies: () => 0,
      isPinned: () => false,
      openMenu: (message, opener) => {
        const { opening, copy } = readingItems(message, { attachments: this.#attachments });
        if (opening.length + copy.length > 0) openMenu("Message actions", opener, [...opening, ...copy]);
      },
      jumpTo: (cseq) => this.#jumpTo(cseq),
      openThread: joinFirst,
      react: joinFirst,
      retry: joinFirst,
      discard: joinFirst,
    };
  }

  #find(cseq: number | undefined): Message | undefined {
    const { messages } = this.#state;
    const message = cseq === undefined ? undefined : messages[indexOf(messages, cseq)];
    return message?.cseq === cseq ? message : undefined;
  }

  #jumpTo(cseq: number): void {
    if (this.#find(cseq) === undefined) {
      notice("That message is further back, or was deleted.");
    } else {
      this.#show(cseq - STEP);
      this.#rows.point(cseq);
    }
  }

  #start(from: number | undefined): number {
    const { messages } = this.#state;
    return from === undefined ? Math.max(0, messages.length - WINDOW_MAX) : indexOf(messages, from);
  }

  /** Keeps what is on the screen in its place, or else the end in view. */
  #show(from: number | undefined): void {
    const { messages } = this.#state;
    const top = this.#scroller.getBoundingClientRect().top;
    const anchor = [...this.#rows.element.querySelectorAll(".message")].find((row) => row.getBoundingClientRect().bottom > top);
    const before = anchor?.getBoundingClientRect().top ?? 0;
    const start = this.#start(from);
    this.#from = from;
    this.#rows.render(arrange(messages, start, Math.min(messages.length, start + WINDOW_MAX), {}));
    if (from === undefined) this.#scroller.scrollTop = this.#scroller.scrollHeight;
    else if (anchor?.isConnected) this.#scroller.scrollTop += anchor.getBoundingClientRect().top - before;
    this.#toEnd.hidden = from === undefined;
  }

  #scrolled(): void {
    const { scrollTop, scrollHeight, clientHeight } = this.#scroller;
    const { messages, hasOlder } = this.#state;
    const [start, below] = [this.#start(this.#from), scrollHeight - scrollTop - clientHeight];
    const hasLast = start + WINDOW_MAX >= messages.length;
    if (hasLast && below <= END_PX) {
      if (this.#from !== undefined) this.#show(undefined);
      return;
    }
    const move = scrollTop < EDGE_PX ? -STEP : below < EDGE_PX && !hasLast ? STEP : 0;
    this.#show(messages[Math.max(0, start + move)]?.cseq);
    if (scrollTop < EDGE_PX && start === 0 && hasOlder) void this.#fetchOlder();
  }

  async #fetchOlder(): Promise<void> {
    if (this.#isLoading) return;
    this.#isLoading = true;
    try {
      await this.#loadOlder();
      // After the update that brings the page.
      setTimeout(() => this.element.isConnected && this.#scrolled());
    } catch {
      // Offline: the next scrolling tries again.
    }
    this.#isLoading = false;
  }
}
