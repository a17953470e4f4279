/** The messages of one conversation that are here, without gaps, and how earlier ones are fetched. */
import type { Chat, Message } from "../client/types.ts";
import { indexOf } from "./arrange.ts";

/** Pages of 50 that are fetched in search of one message. */
const SEARCH_PAGES_MAX = 20;

export class History {
  readonly #chat: Chat;
  readonly #place: string;
  #messages: readonly Message[];
  #loading: Promise<boolean> | undefined;
  /** The first message that there is, once it is known. */
  #beginning: number | undefined;

  constructor(chat: Chat, place: string) {
    this.#chat = chat;
    this.#place = place;
    this.#messages = chat.messages(place);
  }

  get messages(): readonly Message[] {
    return this.#messages;
  }

  refresh(): void {
    this.#messages = this.#chat.messages(this.#place);
  }

  find(cseq: number | undefined): Message | undefined {
    if (cseq === undefined) return undefined;
    const message = this.#messages[indexOf(this.#messages, cseq)];
    return message?.cseq === cseq ? message : undefined;
  }

  /** The first message after this one that is still there; the next number where what follows is not here yet. */
  firstAfter(cseq: number): number {
    const index = indexOf(this.#messages, cseq + 1);
    return (index > 0 && this.#messages[index]?.cseq) || cseq + 1;
  }

  /** True: there are more than before. */
  loadOlder(): Promise<boolean> {
    // Who asks meanwhile gets the same answer.
    this.#loading ??= this.#load().finally(() => (this.#loading = undefined));
    return this.#loading;
  }

  async #load(): Promise<boolean> {
    const first = this.#messages[0]?.cseq;
    if (first !== undefined && first === this.#beginning) return false;
    try {
      let more = true;
      // All messages of a page may have ended.
      for (let page = 0; more && page < SEARCH_PAGES_MAX && this.#messages[0]?.cseq === first; page += 1) {
        more = await this.#chat.loadOlder(this.#place);
        this.refresh();
      }
      if (!more) this.#beginning = this.#messages[0]?.cseq;
    } catch {
      // Offline: the next scrolling tries again.
    }
    return this.#messages[0]?.cseq !== first;
  }

  /** False: it is too far back, or gone. */
  async loadBackTo(cseq: number): Promise<boolean> {
    for (let page = 0; page < SEARCH_PAGES_MAX && (this.#messages[0]?.cseq ?? Infinity) > cseq; page += 1) {
      if (!(await this.loadOlder())) break;
    }
    return this.find(cseq) !== undefined;
  }
}
