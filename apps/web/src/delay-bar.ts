/** Explains why the messages of the open conversation are not being sent, while the server refuses them temporarily. */
import type { ChatClient } from "chatcells";
import { slowModeOf } from "chatcells/ui";
import { h } from "./dom.ts";
import { timeOfDay } from "./time.ts";

/** A shorter pause, as in a failover, ends before anyone could read the explanation. */
const PAUSE_MIN_MS = 500;
/** The time of the next attempt is shown in minutes, so it is left out for shorter pauses. */
const TIME_SHOWN_MIN_MS = 60_000;

export class DelayBar {
  readonly element = h("div", { class: "connection", role: "status" });
  readonly #chat: ChatClient;
  readonly #place: string;

  constructor(chat: ChatClient, place: string) {
    this.#chat = chat;
    this.#place = place;
  }

  update(): void {
    const delay = this.#chat.sendDelay(this.#place);
    if (!delay) {
      this.element.replaceChildren();
      return;
    }
    const pause = delay.retryAt - Date.now();
    if (pause < PAUSE_MIN_MS) return;
    const reason = delay.code === 429 && slowModeOf(this.#chat, this.#place) ? "Slow mode is on." : `Sending is paused: ${delay.message}`;
    const next = `Your messages are saved on this device and will be sent ${pause < TIME_SHOWN_MIN_MS ? "automatically" : `at ${timeOfDay(delay.retryAt)}`}.`;
    // Screen readers announce every replacement.
    if (this.element.textContent !== reason + next) this.element.replaceChildren(h("b", {}, reason), h("span", {}, next));
  }
}
