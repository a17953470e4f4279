/** The bar of pinned messages above a conversation. It shows one at a time, the newest first, and jumps to it on a click. */
import type { ChatClient, ClientMessage, Connection } from "chatcells";
import { indexOf } from "./arrange.ts";
import { summaryOf } from "./body.ts";
import { h, icon, iconButton } from "./dom.ts";
import { attempt } from "./notice.ts";

/** More than one line can show. */
const PREVIEW_LEN_MAX = 200;

export interface PinBarHost {
  jumpTo(cseq: number): void;
  /** The focused button is about to disappear. */
  releaseFocus(): void;
}

/** Both members of a direct conversation may pin. In a group, admins and the owner may. */
export function mayPin(chat: ChatClient, place: string): boolean {
  const role = chat.role(place);
  return chat.features.includes("pins") && (chat.conversation(place)?.kind === "direct" || role === "owner" || role === "admin");
}

export class PinBar {
  readonly element: HTMLElement;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #host: PinBarHost;
  readonly #title = h("b");
  readonly #preview = h("span", { dir: "auto" });
  readonly #next = iconButton("down", "Next pinned message", () => this.#showNext());
  readonly #unpin = iconButton("close", "Unpin this message", () => void attempt(this.#chat.pin(this.#place, this.#shown, false)));
  /** The pinned messages that are older than the loaded ones. `undefined`: requested, but not available. */
  readonly #fetched = new Map<number, ClientMessage | undefined>();
  /** The `cseq` that the user has stepped to. */
  #chosen: number | undefined;
  #shown = 0;
  /** The connection over which the pins were requested. */
  #connection: Connection | undefined;

  constructor(chat: ChatClient, place: string, host: PinBarHost) {
    this.#chat = chat;
    this.#place = place;
    this.#host = host;
    const text = h("span", { class: "title", "aria-live": "polite", "aria-atomic": "true" }, this.#title, this.#preview);
    const jump = h("button", { type: "button", class: "pinned", onclick: () => host.jumpTo(this.#shown) }, icon("pin"), text);
    this.element = h("section", { class: "pins", "aria-label": "Pinned messages", hidden: true }, jump, this.#next, this.#unpin);
  }

  update(): void {
    this.#load();
    const pinned = this.#newestFirst();
    const index = Math.max(0, pinned.indexOf(this.#chosen ?? 0));
    const cseq = pinned[index];
    this.#setHidden(this.element, cseq === undefined);
    if (cseq === undefined) return;
    this.#shown = cseq;
    this.#setHidden(this.#next, pinned.length === 1);
    this.#setHidden(this.#unpin, !mayPin(this.#chat, this.#place));
    const message = this.#find(cseq);
    setText(this.#title, pinned.length === 1 ? "Pinned message" : `Pinned message ${index + 1} of ${pinned.length}`);
    setText(this.#preview, message ? summaryOf(message.body).slice(0, PREVIEW_LEN_MAX) : "An earlier message");
  }

  /** A fetched message expires without an update from the client. */
  #newestFirst(): number[] {
    const isCurrent = (cseq: number): boolean => (this.#fetched.get(cseq)?.exp ?? Infinity) > Date.now();
    return this.#chat.pinned(this.#place).filter(isCurrent).reverse();
  }

  #showNext(): void {
    const pinned = this.#newestFirst();
    this.#chosen = pinned[pinned.indexOf(this.#shown) + 1];
    this.update();
  }

  #setHidden(element: HTMLElement, hidden: boolean): void {
    if (hidden && element.contains(document.activeElement)) this.#host.releaseFocus();
    element.hidden = hidden;
  }

  /** Once per connection, requests the pins and the role that decides whether the user may change them. */
  #load(): void {
    const chat = this.#chat;
    const conversation = chat.conversation(this.#place);
    if (conversation === undefined || conversation.id.startsWith("user:")) {
      // The user may still write the first message, or be added to the group again.
      this.#connection = undefined;
    } else if (chat.connection.state === "live" && chat.connection !== this.#connection && chat.features.includes("pins")) {
      this.#connection = chat.connection;
      this.#fetched.clear();
      inBackground(chat.pins(this.#place));
      if (conversation.kind === "group" && chat.role(this.#place) === undefined) inBackground(chat.members(this.#place));
    }
  }

  /** Fetches a message that is not loaded, and updates the bar when it arrives. */
  #find(cseq: number): ClientMessage | undefined {
    const messages = this.#chat.messages(this.#place);
    const loaded = messages[indexOf(messages, cseq)];
    if (loaded?.cseq === cseq) return loaded;
    if (!this.#fetched.has(cseq) && this.#chat.connection.state === "live") {
      this.#fetched.set(cseq, undefined);
      inBackground(this.#fetch(cseq));
    }
    return this.#fetched.get(cseq);
  }

  async #fetch(cseq: number): Promise<void> {
    const message = await this.#chat.loadMessage(this.#place, cseq);
    // Otherwise it is gone, and the server has unpinned it without an event.
    if (message && !message.deleted) this.#fetched.set(cseq, message);
    else await this.#chat.pins(this.#place);
    if (this.element.isConnected) this.update();
  }
}

/** The user did not ask for this request, so a failure shows no notice: the bar keeps what it has, and the next connection retries. */
function inBackground(request: Promise<unknown>): void {
  request.catch((error) => console.warn("failed to update the pinned messages:", error));
}

/** Leaves an unchanged text alone, which a screen reader would announce again. */
function setText(element: HTMLElement, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}
