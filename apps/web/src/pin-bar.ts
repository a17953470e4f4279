/** The bar of pinned messages above a conversation. It shows one at a time, the newest first, and jumps to it on a click. */
import type { ChatClient, Connection } from "chatcells";
import { may, summaryOf } from "chatcells/ui";
import { confirmed } from "./dialog.ts";
import { h, icon, iconButton, setText } from "./dom.ts";
import { storeOf } from "./message-store.ts";
import { attempt } from "./notice.ts";

/** More than one line can show. */
const PREVIEW_LEN_MAX = 200;

export interface PinBarHost {
  jumpTo(cseq: number): void;
  /** The focused button is about to disappear. */
  releaseFocus(): void;
}

export class PinBar {
  readonly element: HTMLElement;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #host: PinBarHost;
  readonly #title = h("b");
  readonly #preview = h("span", { dir: "auto" });
  readonly #next = iconButton("down", "Next pinned message", () => this.#showNext());
  readonly #unpin = iconButton("close", "Unpin this message", () => void this.#confirmUnpin(this.#shown));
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
    const message = cseq === undefined ? undefined : storeOf(this.#chat).readable(this.#place, cseq);
    setText(this.#preview, message ? summaryOf(message.body).slice(0, PREVIEW_LEN_MAX) : "An earlier message");
    if (cseq === undefined) return;
    this.#shown = cseq;
    this.#setHidden(this.#next, pinned.length === 1);
    this.#setHidden(this.#unpin, !may(this.#chat, this.#place, "pin"));
    setText(this.#title, pinned.length === 1 ? "Pinned message" : `Pinned message ${index + 1} of ${pinned.length}`);
  }

  /** The server unpins a message that is gone without an event. */
  #newestFirst(): number[] {
    return this.#chat.pinned(this.#place).filter((cseq) => !storeOf(this.#chat).isGone(this.#place, cseq)).reverse();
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

  /** Once per connection, requests the pins. */
  #load(): void {
    const chat = this.#chat;
    const conversation = chat.conversation(this.#place);
    if (conversation === undefined || conversation.id.startsWith("user:")) {
      // The user may still write the first message, or be added to the group again.
      this.#connection = undefined;
    } else if (chat.connection.state === "live" && chat.connection !== this.#connection && chat.features.includes("pins")) {
      this.#connection = chat.connection;
      // The user did not ask for this, so a failure shows no notice. The next connection tries again.
      chat.pins(this.#place).catch((error) => console.warn("failed to update the pinned messages:", error));
    }
  }

  async #confirmUnpin(cseq: number): Promise<void> {
    const isSure = await confirmed("Unpin this message?", "It is unpinned for everybody in this chat.", "Unpin");
    if (isSure) await attempt("unpin the message", this.#chat.pin(this.#place, cseq, false));
  }
}
