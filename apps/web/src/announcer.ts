/** The log from which a screen reader announces incoming messages. An entry goes when its message is edited or gone. */
import type { ChatClient, ClientMessage } from "chatcells";
import { summaryOf } from "chatcells/ui";
import { h } from "./dom.ts";
import { storeOf } from "./message-store.ts";
import { senderName } from "./people.ts";

/** No user listens to a longer backlog. */
const ENTRIES_MAX = 5;

export class Announcer {
  readonly element = h("div", { class: "spoken", role: "log", "aria-label": "New messages" });
  readonly #chat: ChatClient;
  readonly #place: string;
  /** Each removes one entry, the oldest first. */
  readonly #removals: (() => void)[] = [];

  constructor(chat: ChatClient, place: string) {
    this.#chat = chat;
    this.#place = place;
  }

  announce(message: ClientMessage): void {
    const entry = h("p", {}, `${senderName(message, this.#chat.user)}: ${summaryOf(message.body)}`);
    this.element.append(entry);
    const stop = storeOf(this.#chat).whenOutdated(this.#place, message, () => entry.remove());
    this.#removals.push(() => {
      stop();
      entry.remove();
    });
    if (this.#removals.length > ENTRIES_MAX) this.#removals.shift()?.();
  }

  close(): void {
    for (const remove of this.#removals.splice(0)) remove();
  }
}
