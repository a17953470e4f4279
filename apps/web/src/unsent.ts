/** Failed messages of a group that the user is no longer in, or that a restore has lost. No conversation shows them, and they occupy the outbox. */
import type { ChatClient } from "chatcells";
import { summaryOf } from "chatcells/ui";
import { openDialog } from "./dialog.ts";
import { h, icon } from "./dom.ts";
import { attempt } from "./notice.ts";

export class Unsent {
  readonly #label = h("span");
  readonly element = h("button", { type: "button", class: "unsent danger", hidden: true, onclick: () => this.#open() }, icon("failed"), this.#label);
  readonly #chat: ChatClient;

  constructor(chat: ChatClient) {
    this.#chat = chat;
  }

  update(): void {
    const { length } = this.#messages();
    this.element.hidden = length === 0;
    this.#label.textContent = length === 1 ? "1 message was not sent" : `${length} messages were not sent`;
  }

  #messages(): ReturnType<ChatClient["failed"]> {
    return this.#chat.failed().filter(({ conv }) => this.#chat.conversation(conv) === undefined);
  }

  #open(): void {
    const messages = this.#messages();
    const discard = async (): Promise<void> => {
      if (await attempt("discard the messages", Promise.all(messages.map(({ conv, mid }) => this.#chat.discard(conv, mid))))) dialog.close();
      this.update();
    };
    const dialog = openDialog(
      "Messages that were not sent",
      h("p", { class: "hint" }, "You are no longer in their group, or it no longer exists. Copy what you want to keep."),
      h("ul", { class: "unsent-texts" }, ...messages.map(({ body }) => h("li", { dir: "auto" }, summaryOf(body)))),
      h("div", { class: "buttons" }, h("button", { type: "button", class: "danger", onclick: () => void discard() }, "Discard all")),
    );
  }
}
