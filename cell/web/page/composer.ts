/** Where a message is written, answered or edited. */
import type { Chat, Message } from "../client/types.ts";
import { h, icon, iconButton } from "./dom.ts";
import { draft, keepDraft } from "./drafts.ts";
import { attempt } from "./notice.ts";
import { textOf } from "./text.ts";
import { duration } from "./time.ts";

type Mode = { readonly kind: "reply" | "edit"; readonly message: Message };

export class Composer {
  readonly element: HTMLFormElement;
  readonly #text: HTMLTextAreaElement;
  readonly #about = h("div", { class: "about", hidden: true });
  readonly #chat: Chat;
  readonly #place: string;
  readonly #sent: () => void;
  readonly #editLast: () => void;
  #mode: Mode | undefined;
  #edited = Promise.resolve(true);

  /** `sent` is called when a message is on its way, `editLast` when the arrow up is pressed in an empty field. */
  constructor(chat: Chat, place: string, sent: () => void, editLast: () => void) {
    this.#chat = chat;
    this.#place = place;
    this.#sent = sent;
    this.#editLast = editLast;
    this.#text = h("textarea", {
      rows: 1,
      dir: "auto",
      placeholder: "Write a message",
      enterkeyhint: "send",
      oninput: () => this.#changed(),
      onkeydown: (event: KeyboardEvent) => this.#key(event),
    });
    this.element = h(
      "form",
      { class: "composer" },
      this.#about,
      this.#text,
      h("button", { type: "submit", class: "send", "aria-label": "Send", title: "Send" }, icon("send")),
    );
    this.element.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#submit();
    });
    this.#text.value = draft(chat.user, place);
  }

  /** To be called once it is in the page: only then its text has a height. */
  open(): void {
    this.#grow();
    // On a phone this would open the keyboard over the conversation.
    if (matchMedia("(hover: hover)").matches) this.focus();
  }

  /** `timer`: messages end after so long. */
  name(name: string, timer = 0): void {
    this.#text.setAttribute("aria-label", `Message to ${name}`);
    this.#text.placeholder = timer === 0 ? "Write a message" : `Disappears after ${duration(timer)}`;
  }

  focus(): void {
    this.#text.focus();
  }

  reply(message: Message, name: string): void {
    this.#begin({ kind: "reply", message }, `Reply to ${name}`);
  }

  edit(message: Message): void {
    this.#begin({ kind: "edit", message }, "Edit message");
    this.#text.value = textOf(message.body);
    this.#grow();
  }

  #begin(mode: Mode, title: string): void {
    if (this.#mode?.kind === "edit") this.#end();
    this.#mode = mode;
    this.#about.replaceChildren(
      h("div", {}, h("b", { dir: "auto" }, title), h("span", { dir: "auto" }, textOf(mode.message.body))),
      iconButton("close", "Cancel", () => this.#end()),
    );
    this.#about.hidden = false;
    this.focus();
  }

  /** Back to a new message, with what had been written before an edit. */
  #end(): void {
    if (this.#mode?.kind === "edit") this.#text.value = draft(this.#chat.user, this.#place);
    this.#mode = undefined;
    this.#about.hidden = true;
    this.#grow();
    this.focus();
  }

  #changed(): void {
    this.#grow();
    if (this.#mode?.kind !== "edit") keepDraft(this.#chat.user, this.#place, this.#text.value);
    if (this.#text.value !== "") this.#chat.typing(this.#place);
  }

  #grow(): void {
    const { style } = this.#text;
    style.height = "auto";
    const border = this.#text.offsetHeight - this.#text.clientHeight;
    style.height = `${this.#text.scrollHeight + border}px`;
  }

  #key(event: KeyboardEvent): void {
    // Enter that ends the choice of a Japanese or Chinese word is not ours.
    if (event.isComposing) return;
    if (event.key === "Enter" && !event.shiftKey) {
      event.preventDefault();
      this.element.requestSubmit();
    } else if (event.key === "Escape" && this.#mode) {
      event.stopPropagation();
      this.#end();
    } else if (event.key === "ArrowUp" && this.#text.value === "" && !this.#mode) {
      event.preventDefault();
      this.#editLast();
    }
  }

  async #submit(): Promise<void> {
    const text = this.#text.value.trim();
    if (text === "") return;
    const mode = this.#mode;
    if (mode?.kind === "edit") {
      // The text stays in the field until the server has agreed.
      if (text !== mode.message.body) {
        // One after the other: an earlier one that was told to wait would undo this.
        this.#edited = this.#edited.then(() => attempt(this.#chat.edit(this.#place, mode.message.cseq!, text)));
        if (!(await this.#edited)) return;
      }
      if (this.#mode === mode) this.#end();
      return;
    }
    this.#text.value = "";
    keepDraft(this.#chat.user, this.#place, "");
    this.#end();
    const sent = await attempt(this.#chat.send(this.#place, text, mode && { re: mode.message.cseq! }));
    if (sent) this.#sent();
    else if (this.#text.value === "") this.#text.value = text;
  }
}
