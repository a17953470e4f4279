/** The messages of all conversations that match the search field, with their hits highlighted. */
import type { ChatClient, FoundMessage } from "chatcells";
import { summaryOf } from "./body.ts";
import { h } from "./dom.ts";
import { cut, findTerms } from "./highlight.ts";
import { explain } from "./notice.ts";
import { avatar, isOwn, nameOf, senderName } from "./people.ts";
import { hrefOf, placeOf } from "./place.ts";
import { appearance, displayName } from "./profiles.ts";
import { briefly, exactly } from "./time.ts";

/** The pause in typing after which the server is asked. */
const PAUSE_MS = 250;
const PAGE_LEN = 20;
/** The server's limits for `q`. */
const TERMS_MAX = 8;
const QUERY_LEN_MAX = 256;
/** Characters of an excerpt before its first hit, and in all. Two lines show fewer. */
const LEAD_LEN_MAX = 24;
const EXCERPT_LEN_MAX = 200;

/** Typed alone, it finds the messages that mention the user. */
export const OWN_MENTIONS = "@me";

interface Hit {
  readonly message: FoundMessage;
  readonly link: HTMLAnchorElement;
  shows?: string;
}

export class MessageSearch {
  readonly #list = h("ul", { class: "conversations hits", "aria-label": "Search results" });
  readonly #status = h("p", { class: "hint", role: "status" });
  readonly #more = h("button", { type: "button", hidden: true, onclick: () => void this.#load() }, "Show more results");
  readonly element = h("div", { class: "search", hidden: true }, h("h2", {}, "Messages"), this.#list, this.#status, this.#more);
  readonly #chat: ChatClient;
  readonly #reveal: (place: string, cseq: number) => void;
  #query = "";
  #hits: Hit[] = [];
  #cursor: string | undefined;
  #running = new AbortController();

  constructor(chat: ChatClient, reveal: (place: string, cseq: number) => void) {
    this.#chat = chat;
    this.#reveal = reveal;
  }

  /** Starts a search if the query has changed, and otherwise shows the same hits with the current names. */
  update(wanted: string): void {
    const query = this.#chat.features.includes("search") ? wanted : "";
    if (query !== this.#query) this.#start(query);
    for (const hit of this.#hits) this.#show(hit);
  }

  /** A message was edited or deleted, so its excerpt must not stay. */
  amended(conv: string, cseq: number): void {
    if (this.#hits.some(({ message }) => message.conv === conv && message.cseq === cseq)) this.#start(this.#query);
  }

  get #terms(): string[] {
    return this.#query === OWN_MENTIONS ? [`@${displayName(this.#chat.user ?? "")}`] : this.#query.split(/\s+/);
  }

  #start(query: string): void {
    this.#running.abort();
    this.#running = new AbortController();
    const { signal } = this.#running;
    [this.#query, this.#hits, this.#cursor] = [query, [], undefined];
    this.#list.replaceChildren();
    this.#more.hidden = true;
    this.element.hidden = query === "";
    const isTooLong = this.#terms.length > TERMS_MAX || new TextEncoder().encode(query).length > QUERY_LEN_MAX;
    this.#status.textContent = isTooLong ? `Search for at most ${TERMS_MAX} words, of ${QUERY_LEN_MAX} bytes in all.` : "Searching…";
    if (query !== "" && !isTooLong) setTimeout(() => signal.aborted || void this.#load(), PAUSE_MS);
  }

  async #load(): Promise<void> {
    const { signal } = this.#running;
    const filter = this.#query === OWN_MENTIONS ? { mentions: this.#chat.user } : { q: this.#query };
    const before = this.#hits.length;
    const hadFocus = document.activeElement === this.#more;
    this.#more.hidden = true;
    this.#status.textContent = "Searching…";
    try {
      // A page can be short without being the last.
      do {
        const { messages, next } = await this.#chat.search({ ...filter, cursor: this.#cursor, limit: PAGE_LEN, signal });
        while (messages.some(({ conv }) => !this.#chat.conversation(conv)) && (await this.#chat.loadConversations()));
        signal.throwIfAborted();
        for (const message of messages) this.#add(message);
        this.#cursor = next ?? undefined;
      } while (this.#cursor !== undefined && this.#hits.length - before < PAGE_LEN);
      const { length } = this.#hits;
      this.#more.hidden = this.#cursor === undefined;
      this.#status.textContent = `${length || "No"} ${length === 1 ? "message" : "messages"} found${this.#more.hidden ? "" : " so far"}`;
    } catch (error) {
      if (signal.aborted) return;
      this.#status.textContent = `The search failed. ${explain(error)}`;
      this.#more.hidden = false;
    }
    if (hadFocus) (this.#hits[before] ?? this.#hits.at(-1))?.link.focus();
  }

  #add(message: FoundMessage): void {
    // A conversation that moves up during the search can come twice.
    if (this.#hits.some((hit) => hit.message.conv === message.conv && hit.message.cseq === message.cseq)) return;
    const onclick = (event: MouseEvent): void => {
      if (event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      this.#reveal(this.#placeOf(message), message.cseq);
    };
    const hit = { message, link: h("a", { href: hrefOf(this.#placeOf(message)), tabindex: this.#hits.length === 0 ? 0 : -1, onclick }) };
    this.#hits.push(hit);
    this.#list.append(h("li", {}, hit.link));
    this.#show(hit);
  }

  #placeOf({ conv }: FoundMessage): string {
    const conversation = this.#chat.conversation(conv);
    return conversation ? placeOf(conversation) : conv;
  }

  #show(hit: Hit): void {
    const { message, link } = hit;
    const { user } = this.#chat;
    const [place, conversation] = [this.#placeOf(message), this.#chat.conversation(message.conv)];
    const name = nameOf(place, conversation, user);
    const shows = name + appearance([message.from, conversation?.with]);
    if (shows === hit.shows) return;
    hit.shows = shows;
    const sender = conversation?.kind === "group" || isOwn(message, user) ? `${senderName(message, user)}: ` : "";
    link.replaceChildren(
      h("span", { class: "face" }, avatar(place)),
      h("span", { class: "name", dir: "auto" }, name),
      h("time", { datetime: new Date(message.ts).toISOString(), title: exactly(message.ts) }, briefly(message.ts, Date.now())),
      h("span", { class: "preview", dir: "auto" }, sender, ...excerpt(summaryOf(message.body), this.#terms)),
    );
  }
}

/** Begins at a word shortly before the first hit. */
function excerpt(text: string, terms: readonly string[]): (Node | string)[] {
  const first = findTerms(text, terms)[0]?.[0] ?? 0;
  const space = text.indexOf(" ", first - LEAD_LEN_MAX);
  const start = first <= LEAD_LEN_MAX ? 0 : space >= 0 && space < first ? space + 1 : first;
  const part = (start > 0 ? "…" : "") + text.slice(start, start + EXCERPT_LEN_MAX);
  return cut<Node | string>(part, findTerms(part, terms), (hit) => h("mark", {}, hit), (plain) => [plain]);
}
