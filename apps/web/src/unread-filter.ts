/** The switch above the list that leaves only the unread chats. The server finds those that the client has not listed yet. */
import type { ChatClient, ClientConversation, Connection } from "chatcells";
import { h } from "./dom.ts";
import { attempt } from "./notice.ts";

/** The server's limit for one page. */
const PAGE_LEN = 100;

export function isUnread({ unread, marked }: ClientConversation): boolean {
  return unread > 0 || marked === true;
}

export class UnreadFilter {
  readonly #all = h("button", { type: "button", "aria-pressed": "true", onclick: () => this.#choose(this.#all) }, "All");
  readonly #unread = h("button", { type: "button", "aria-pressed": "false", onclick: () => this.#choose(this.#unread) }, "Unread");
  readonly element = h("div", { class: "filters", role: "group", "aria-label": "Filter chats" }, this.#all, this.#unread);
  readonly #chat: ChatClient;
  readonly #changed: () => void;
  /** The server's list, read over one connection: a snapshot in between unlists what was found. `null`: that was its last page. */
  #paging: { readonly connection: Connection; cursor?: string | null; isLoading?: boolean } | undefined;

  constructor(chat: ChatClient, changed: () => void) {
    this.#chat = chat;
    this.#changed = changed;
  }

  get isOn(): boolean {
    return !this.element.hidden && this.#unread.ariaPressed === "true";
  }

  /** Whether the server has listed all unread chats. */
  get isComplete(): boolean {
    return this.#paging?.connection === this.#chat.connection && this.#paging.cursor === null;
  }

  /** Offline, the chats that are loaded have to do. */
  async loadMore(): Promise<void> {
    const { connection } = this.#chat;
    if (this.#paging?.connection !== connection) this.#paging = { connection };
    const paging = this.#paging;
    if (connection.state !== "live" || paging.isLoading || paging.cursor === null) return;
    const load = async (cursor: string | undefined): Promise<void> => {
      paging.cursor = (await this.#chat.findConversations({ unread: true, cursor, limit: PAGE_LEN })).next;
      paging.isLoading = false;
      this.#changed();
    };
    // After a failure it stays set, until the next connection or click.
    paging.isLoading = true;
    await attempt("find the unread chats", load(paging.cursor));
  }

  #choose(chosen: HTMLElement): void {
    for (const button of [this.#all, this.#unread]) button.ariaPressed = String(button === chosen);
    this.#paging = undefined;
    this.#changed();
  }
}
