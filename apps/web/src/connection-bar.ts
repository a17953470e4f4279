/** Says that there is no connection: since when, and what that means for what one writes. */
import type { ChatClient } from "chatcells";
import { h } from "./dom.ts";
import { pageElsewhere } from "./gateways.ts";
import { timeOfDay } from "./time.ts";

/** A short break is nobody's concern. */
const PATIENCE_MS = 1_000;
/** A replica that merely restarts is back by then. */
const ELSEWHERE_AFTER_MS = 8_000;

export class ConnectionBar {
  readonly element = h("div", { class: "connection", role: "status" });
  readonly #chat: ChatClient;
  #since: number | undefined;

  constructor(chat: ChatClient) {
    this.#chat = chat;
    this.update();
  }

  update(): void {
    const { connection } = this.#chat;
    if (connection.state === "live") {
      this.#since = undefined;
      this.element.replaceChildren();
    } else if (connection.state === "stopped") {
      this.element.replaceChildren(...stopped(connection.why, connection.message));
    } else if (this.#since === undefined) {
      const since = (this.#since = Date.now());
      setTimeout(() => void this.#offerElsewhere(since), ELSEWHERE_AFTER_MS);
      setTimeout(() => this.#show(), PATIENCE_MS);
    }
  }

  /** The outbox and the drafts belong to this address, so moving is the user's choice. */
  async #offerElsewhere(since: number): Promise<void> {
    const href = this.#since === since ? await pageElsewhere() : undefined;
    if (href === undefined || this.#since !== since) return;
    this.element.append(h("a", { class: "button", href, target: "_blank" }, `Continue at ${new URL(href).host}`));
  }

  #show(): void {
    const { state } = this.#chat.connection;
    // Said once: a screen reader should not hear of every attempt.
    if (this.#since === undefined || state === "stopped" || this.element.hasChildNodes()) return;
    this.element.append(
      h("b", {}, `Reconnecting since ${timeOfDay(this.#since)}`),
      h("span", {}, "You can keep writing. Messages are saved on this device and sent when the connection is back."),
    );
  }
}

function stopped(why: string, message: string): Node[] {
  const again = (label: string): Node => h("button", { type: "button", onclick: () => location.reload() }, label);
  if (why === "replaced") {
    return [h("b", {}, "This chat is open in another tab"), h("span", {}, "Only one at a time is kept up to date."), again("Use this one")];
  }
  return [h("b", {}, "Disconnected"), h("span", {}, message), again("Try again")];
}
