/** The messages that match the search field, newest first, with their hits highlighted. */
import { bodyMentions, bodyText } from "chatcells";
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { cut, describeFailure, faceOf, findTerms, isOwn, placeOf, summaryOf } from "chatcells/ui";
import { h, setText } from "./dom.ts";
import { storeOf } from "./message-store.ts";
import { type Hit, NewestFirst } from "./newest-first.ts";
import { avatar, nameOf, senderName } from "./people.ts";
import { hrefOf } from "./place.ts";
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

interface Row {
  readonly hit: Hit;
  readonly element: HTMLLIElement;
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
  #scope: string | undefined;
  #rows: Row[] = [];
  #results: NewestFirst | undefined;
  /** Shown instead of the number of results. */
  #note: string | undefined;
  #running = new AbortController();

  constructor(chat: ChatClient, reveal: (place: string, cseq: number) => void) {
    this.#chat = chat;
    this.#reveal = reveal;
    storeOf(chat).listen((conv) => this.#rows.some(({ hit }) => hit.conv === conv) && this.#render());
  }

  /** Starts a search if the query or the conversation that it is limited to has changed. */
  update(wanted: string, scope: string | undefined): void {
    const query = this.#chat.features.includes("search") ? wanted : "";
    if (query !== this.#query || scope !== this.#scope) this.#start(query, scope);
    this.#render();
  }

  get #terms(): string[] {
    return this.#query === OWN_MENTIONS ? [`@${displayName(this.#chat.user ?? "")}`] : this.#query.split(/\s+/);
  }

  #start(query: string, scope: string | undefined): void {
    this.#running.abort();
    this.#running = new AbortController();
    const { signal } = this.#running;
    [this.#query, this.#scope, this.#rows] = [query, scope, []];
    const filter = query === OWN_MENTIONS ? { mentions: this.#chat.user } : { q: query };
    this.#results = new NewestFirst(this.#chat, { ...filter, conv: scope, signal }, (messages) => storeOf(this.#chat).add(messages));
    this.#list.replaceChildren();
    this.#more.hidden = true;
    this.element.hidden = query === "";
    const isTooLong = this.#terms.length > TERMS_MAX || new TextEncoder().encode(query).length > QUERY_LEN_MAX;
    this.#note = isTooLong ? `Search for at most ${TERMS_MAX} words, of ${QUERY_LEN_MAX} bytes in all.` : "Searching…";
    if (query !== "" && !isTooLong) setTimeout(() => signal.aborted || void this.#load(), PAUSE_MS);
  }

  async #load(): Promise<void> {
    const { signal } = this.#running;
    const before = this.#rows.length;
    const hadFocus = document.activeElement === this.#more;
    this.#more.hidden = true;
    this.#note = "Searching…";
    this.#render();
    try {
      const hits = (await this.#results?.next(PAGE_LEN)) ?? [];
      signal.throwIfAborted();
      for (const hit of hits) this.#add(hit);
      this.#note = undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.#note = describeFailure("search", error);
    }
    this.#more.hidden = !this.#results?.hasMore;
    this.#render();
    if (hadFocus) (this.#rows[before] ?? this.#rows.at(-1))?.link.focus();
  }

  #add(hit: Hit): void {
    const onclick = (event: MouseEvent): void => {
      if (event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      this.#reveal(this.#placeOf(hit), hit.cseq);
    };
    const link = h("a", { href: hrefOf(this.#placeOf(hit)), tabindex: this.#rows.length === 0 ? 0 : -1, onclick });
    const element = h("li", {}, link);
    this.#rows.push({ hit, element, link });
    this.#list.append(element);
  }

  #placeOf({ conv }: Hit): string {
    const conversation = this.#chat.conversation(conv);
    return conversation ? placeOf(conversation) : conv;
  }

  #render(): void {
    for (const row of this.#rows) {
      const message = storeOf(this.#chat).readable(row.hit.conv, row.hit.cseq);
      const matches = message !== undefined && (message.rev === row.hit.rev || this.#stillMatches(message));
      row.element.hidden = !matches;
      this.#show(row, matches ? message : undefined);
    }
    const { length } = this.#rows.filter(({ element }) => !element.hidden);
    const count = `${length || "No"} ${length === 1 ? "message" : "messages"} found${this.#more.hidden ? "" : " so far"}`;
    setText(this.#status, this.#note ?? (this.#results?.isIncomplete ? `${count}. Some older messages could not be searched.` : count));
  }

  /** After an edit, by the server's rules. */
  #stillMatches({ body }: Message): boolean {
    if (this.#query === OWN_MENTIONS) return bodyMentions(body).includes(this.#chat.user ?? "");
    return this.#terms.every((term) => findTerms(bodyText(body) ?? "", [term]).length > 0);
  }

  #show(row: Row, message: Message | undefined): void {
    const { user } = this.#chat;
    const [place, conversation] = [this.#placeOf(row.hit), this.#chat.conversation(row.hit.conv)];
    const name = nameOf(place, conversation, user);
    const shows = `${message?.rev} ${name} ${appearance([message?.from, conversation?.with ?? conversation?.other])}`;
    if (shows === row.shows) return;
    row.shows = shows;
    row.link.replaceChildren();
    if (message === undefined) return;
    const sender = conversation?.kind === "group" || isOwn(message, user) ? `${senderName(message, user)}: ` : "";
    row.link.append(
      h("span", { class: "face" }, avatar(conversation ? faceOf(conversation) : place)),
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
