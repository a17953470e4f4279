/** All conversations, newest activity first, below a field that finds one, starts another, or searches their messages. */
import { bodyMentions } from "chatcells";
import type { ChatClient, ClientConversation as Conversation } from "chatcells";
import { summaryOf } from "./body.ts";
import { h, icon, spoken } from "./dom.ts";
import { draft } from "./drafts.ts";
import { MessageSearch, OWN_MENTIONS } from "./message-search.ts";
import { avatar, describeTyping, isMuted, isOwn, nameOf, presenceDot, senderName } from "./people.ts";
import { directWith, hrefOf, placeOf } from "./place.ts";
import { appearance } from "./profiles.ts";
import { Roving } from "./roving.ts";
import { briefly, exactly } from "./time.ts";
import { countUnread } from "./unread.ts";

/** Closer than this to its end, more of the list is fetched. */
const EDGE_PX = 400;
/** More than a line of preview can show. */
const PREVIEW_LEN_MAX = 200;

interface Entry {
  readonly element: HTMLLIElement;
  readonly link: HTMLAnchorElement;
  /** All that it was made of. */
  from: readonly unknown[];
}

export class ConversationList {
  readonly element: HTMLElement;
  readonly #chat: ChatClient;
  readonly #entries = new Map<string, Entry>();
  readonly #list = h("ul", { class: "conversations", "aria-label": "Chats" });
  readonly #away = h("ul", { class: "conversations", "aria-label": "Archived chats" });
  readonly #archiveTitle = h("summary");
  readonly #archive = h("details", { class: "archive", hidden: true }, this.#archiveTitle, this.#away);
  readonly #scroller = h("div", { class: "scroller" });
  readonly #start = h("a", { class: "start", tabindex: -1 });
  readonly #none: HTMLElement;
  /** The arrow keys lead from the conversations on to the messages that were found. */
  readonly #found = h("div", {}, this.#list);
  readonly #roving = new Roving(this.#found, "li:not([hidden]) a");
  readonly #search: MessageSearch;
  readonly #rovingAway = new Roving(this.#away, "a");
  readonly #field: HTMLInputElement;
  #current: string | undefined;
  #complete = false;
  #loading = false;

  /** `none` is shown instead of an empty list. `reveal` opens a message that was found. */
  constructor(chat: ChatClient, none: HTMLElement, reveal: (place: string, cseq: number) => void) {
    this.#search = new MessageSearch(chat, reveal);
    this.#chat = chat;
    this.#none = none;
    this.#field = h("input", {
      type: "text",
      dir: "auto",
      autocomplete: "off",
      autocapitalize: "none",
      spellcheck: "false",
      enterkeyhint: "go",
      "aria-label": "Find or start a chat",
      oninput: () => this.update(),
      onkeydown: (event: KeyboardEvent) => this.#key(event),
    });
    this.#found.append(this.#search.element);
    this.#scroller.append(this.#found, this.#none, this.#archive);
    this.#scroller.addEventListener("scroll", () => this.#nearEnd && void this.#loadMore());
    this.element = h("div", { class: "conversation-list" }, h("label", { class: "find" }, icon("search"), this.#field), this.#scroller);
    this.#list.append(h("li", { hidden: true }, this.#start));
  }

  /** The one that is open is marked. */
  select(place: string | undefined): void {
    this.#current = place;
    this.update();
  }

  /** Fills in the field. An empty text ends the search. */
  find(text: string): void {
    this.#field.value = text;
    if (text !== "") this.#field.focus();
    this.update();
  }

  amended(conv: string, cseq: number): void {
    this.#search.amended(conv, cseq);
  }

  update(): void {
    const wanted = this.#field.value.trim();
    const canSearch = this.#chat.features.includes("search");
    this.#field.placeholder = canSearch ? "Search, or write to anyone" : "Write to anyone by name";
    this.#search.update(wanted);
    const found = this.#chat.conversations().filter((conversation) => {
      const name = nameOf(placeOf(conversation), conversation, undefined);
      return [name, conversation.with].some((text) => text?.toLowerCase().includes(wanted.toLowerCase()));
    });
    const shown = new Set(found.map(placeOf));
    for (const [place, { element }] of this.#entries) {
      if (shown.has(place)) continue;
      element.remove();
      this.#entries.delete(place);
    }
    // Who looks for a name finds it wherever it is.
    const isAway = ({ archived }: Conversation): boolean => archived === true && wanted === "";
    const away = found.filter(isAway);
    this.#fill(this.#list, found.filter((conversation) => !isAway(conversation)));
    this.#fill(this.#away, away);
    this.#archive.hidden = away.length === 0;
    const unread = away.reduce((sum, conversation) => sum + (isMuted(conversation) ? 0 : conversation.unread), 0);
    this.#archiveTitle.replaceChildren(`Archived (${away.length})`, unreadBadge(unread));
    // A display name is no user ID, so Enter must open the chat that has it.
    const isListed = shown.has(directWith(wanted)) || found.some((one) => one.with !== undefined && nameOf(placeOf(one), one, undefined) === wanted);
    this.#offer(isListed || (canSearch && wanted === OWN_MENTIONS) ? "" : wanted);
    this.#none.hidden = found.length > 0 || wanted !== "" || this.#chat.connection.state !== "live";
    this.#list.classList.toggle("finding", wanted !== "");
    for (const [list, roving] of [[this.#found, this.#roving], [this.#away, this.#rovingAway]] as const) {
      if (list.contains(document.activeElement)) continue;
      roving.stopAt(list.querySelector("[aria-current]") ?? list.querySelector("li:not([hidden]) a"));
    }
    // What is archived may leave room for more.
    if (wanted !== "" || (away.length > 0 && this.#nearEnd)) void this.#loadMore();
  }

  #fill(list: HTMLUListElement, conversations: readonly Conversation[]): void {
    let next = list.firstElementChild;
    for (const conversation of conversations) {
      const element = this.#show(conversation);
      if (element === next) next = next.nextElementSibling;
      else list.insertBefore(element, next);
    }
  }

  /** A chat with a name that is not in the list. */
  #offer(name: string): void {
    this.#start.parentElement!.hidden = name === "";
    this.#start.href = hrefOf(directWith(name));
    this.#start.replaceChildren(icon("plus"), h("span", {}, "Write to ", h("b", { dir: "auto" }, name)));
  }

  #show(conversation: Conversation): HTMLLIElement {
    const place = placeOf(conversation);
    const { user } = this.#chat;
    const current = place === this.#current;
    const begun = current ? "" : draft(user, place);
    const typing = describeTyping(this.#chat, place);
    const dot = presenceDot(this.#chat, place);
    const time = conversation.last && briefly(conversation.last.ts, Date.now());
    const muted = isMuted(conversation);
    const from = [conversation, current, begun, typing, dot === undefined, time, muted, appearance([conversation.with, conversation.last?.from])];

    let entry = this.#entries.get(place);
    if (entry?.from.every((part, index) => part === from[index])) return entry.element;
    if (entry === undefined) {
      const link = h("a", { href: hrefOf(place), tabindex: -1 });
      this.#entries.set(place, (entry = { element: h("li", {}, link), link, from }));
    }
    entry.from = from;
    const { link } = entry;
    const name = nameOf(place, conversation, user);
    const { last, unread } = conversation;
    if (current) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
    link.replaceChildren(
      h("span", { class: "face" }, avatar(place), dot),
      h("span", { class: "name", dir: "auto" }, name),
      last ? h("time", { datetime: new Date(last.ts).toISOString(), title: exactly(last.ts) }, time) : "",
      h("span", { class: typing ? "preview typing" : "preview", dir: "auto" }, ...(typing ? [typing] : preview(conversation, begun, user))),
      h(
        "span",
        { class: muted ? "marks muted" : "marks" },
        muted && icon("muted"),
        muted && spoken("muted"),
        unread > 0 && bodyMentions(last?.body).includes(user ?? "") && h("span", { class: "unread" }, "@", spoken(" mentions you")),
        unreadBadge(unread),
      ),
    );
    return entry.element;
  }

  /** Enter takes the first one, which is marked while a name is typed. */
  #key(event: KeyboardEvent): void {
    const first = this.#found.querySelector<HTMLAnchorElement>("li:not([hidden]) a");
    if (event.key === "Escape") {
      this.find("");
    } else if (event.key === "ArrowDown" && first) {
      event.preventDefault();
      this.#roving.focus(first);
    } else if (event.key === "Enter" && !event.isComposing && this.#field.value.trim() !== "" && first) {
      first.click();
    }
  }

  get #nearEnd(): boolean {
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    return scrollHeight - scrollTop - clientHeight < EDGE_PX;
  }

  async #loadMore(): Promise<void> {
    if (this.#loading || this.#complete) return;
    this.#loading = true;
    try {
      this.#complete = !(await this.#chat.loadConversations());
      void countUnread(this.#chat);
    } catch {
      // Offline: scrolling tries again.
    }
    this.#loading = false;
  }
}

function unreadBadge(unread: number): HTMLElement | "" {
  return unread > 0 ? h("span", { class: "unread" }, unread > 999 ? "999+" : String(unread), spoken(" unread")) : "";
}

function preview({ kind, last }: Conversation, begun: string, user: string | undefined): (Node | string)[] {
  if (begun !== "") return [h("span", { class: "draft" }, "Draft: "), begun.slice(0, PREVIEW_LEN_MAX)];
  if (last === undefined) return ["No messages yet"];
  if (last.deleted) return ["Message deleted"];
  const from = isOwn(last, user) || (kind === "group" && !last.system) ? `${senderName(last, user)}: ` : "";
  return [from + summaryOf(last.body).slice(0, PREVIEW_LEN_MAX)];
}
