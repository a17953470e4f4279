/** All conversations, newest activity first, below a field that finds one, starts another, or searches their messages. */
import type { ChatClient, Connection, ClientConversation as Conversation } from "chatcells";
import { authorOf, bestFirst, directWith, exactMatch, faceOf, isMuted, isOwn, placeOf, summaryOf } from "chatcells/ui";
import { loadAllConversations } from "./all-conversations.ts";
import { h, icon, iconButton, setText, spoken } from "./dom.ts";
import { draft } from "./drafts.ts";
import { MessageSearch, OWN_MENTIONS } from "./message-search.ts";
import { describeGone } from "./message-view.ts";
import { avatar, describeTyping, nameOf, presenceDot, senderName } from "./people.ts";
import { type Choice, choicesFor, knownPeople, showChoice } from "./people-picker.ts";
import { goTo, hrefOf } from "./place.ts";
import { appearance, displayName } from "./profiles.ts";
import { Roving } from "./roving.ts";
import { briefly, exactly } from "./time.ts";
import { isUnread, UnreadFilter } from "./unread-filter.ts";

/** Closer than this to its end, more of the list is fetched. */
const EDGE_PX = 400;
/** So many rows come in at a time: more than a tall screen shows. */
const STEP = 100;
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
  readonly #people = h("ul", { class: "conversations", "aria-label": "Start a chat", hidden: true });
  readonly #scopeName = h("span", { class: "title", dir: "auto" });
  readonly #scopeBar = h("div", { class: "scope", hidden: true }, this.#scopeName, iconButton("close", "Search in all chats", () => this.find(this.#field.value)));
  readonly #none: HTMLElement;
  readonly #filter: UnreadFilter;
  readonly #allRead = h("p", { class: "none", hidden: true }, "No unread chats.");
  /** The arrow keys lead from the conversations on to the people and messages that were found. */
  readonly #found = h("div", {}, this.#list, this.#people);
  readonly #roving = new Roving(this.#found, "li:not([hidden]) a");
  readonly #search: MessageSearch;
  readonly #rovingAway = new Roving(this.#away, "a");
  readonly #field: HTMLInputElement;
  #current: string | undefined;
  /** The conversation that the search is limited to. */
  #scope: string | undefined;
  #offered = "";
  /** The rows that each of the two lists has at most. */
  #limit = STEP;
  #hasHiddenRows = false;
  /** The connection over which the last page has come. A snapshot starts the pages again. */
  #complete: Connection | undefined;
  #loading = false;

  /** `none` is shown instead of an empty list. `reveal` opens a message that was found. */
  constructor(chat: ChatClient, none: HTMLElement, reveal: (place: string, cseq: number) => void) {
    this.#search = new MessageSearch(chat, reveal);
    this.#chat = chat;
    this.#none = none;
    this.#filter = new UnreadFilter(chat, () => this.update());
    this.#field = h("input", {
      type: "text",
      dir: "auto",
      autocomplete: "off",
      autocapitalize: "none",
      spellcheck: "false",
      enterkeyhint: "go",
      oninput: () => {
        this.update();
        // Offline, the conversations that are loaded have to do.
        if (this.#scope === undefined) loadAllConversations(chat).catch(console.warn);
      },
      onkeydown: (event: KeyboardEvent) => this.#key(event),
    });
    this.#found.append(this.#search.element);
    this.#scroller.append(this.#found, this.#none, this.#allRead, this.#archive);
    this.#scroller.addEventListener("scroll", () => this.#nearEnd && void this.#loadMore());
    this.element = h("div", { class: "conversation-list" }, h("label", { class: "find" }, icon("search"), this.#field), this.#scopeBar, this.#filter.element, this.#scroller);
  }

  /** The one that is open is marked. */
  select(place: string | undefined): void {
    this.#current = place;
    this.update();
  }

  /** Fills in the field. `scope` limits the search to the messages of one conversation. An empty text without it ends the search. */
  find(text: string, scope?: string): void {
    this.#field.value = text;
    const hadScope = this.#scopeBar.contains(document.activeElement);
    this.#scope = scope;
    if (text !== "" || scope !== undefined || hadScope) this.focus();
    this.update();
  }

  focus(): void {
    this.#field.focus();
  }

  update(): void {
    const [wanted, scope] = [this.#field.value.trim(), this.#scope];
    const canSearch = this.#chat.features.includes("search");
    this.#field.placeholder = scope !== undefined ? "Search messages" : canSearch ? "Search, or write to anyone" : "Write to anyone by name";
    this.#field.setAttribute("aria-label", scope === undefined ? "Find or start a chat" : "Search messages in this chat");
    this.#scopeBar.hidden = scope === undefined;
    if (scope !== undefined) setText(this.#scopeName, `In ${nameOf(scope, this.#chat.conversation(scope), this.#chat.user)}`);
    this.#search.update(wanted, scope);
    const all = scope === undefined ? this.#chat.conversations() : [];
    this.#filter.element.hidden = wanted !== "" || scope !== undefined || !this.#chat.features.includes("views");
    const isFiltered = this.#filter.isOn;
    // The open chat stays while it is being read.
    const matching = isFiltered ? all.filter((conversation) => isUnread(conversation) || placeOf(conversation) === this.#current) : all;
    const found = wanted === "" ? matching : bestFirst(wanted, all.map(named)).map(({ conversation }) => conversation);
    // Who looks for a name finds it wherever it is.
    const isAway = ({ archived }: Conversation): boolean => archived === true && wanted === "";
    const [listed, away] = [found.filter((conversation) => !isAway(conversation)), found.filter(isAway)];
    const [rows, awayRows] = [listed.slice(0, this.#limit), away.slice(0, this.#limit)];
    this.#hasHiddenRows = Math.max(listed.length, away.length) > this.#limit;
    const shown = new Set([...rows, ...awayRows].map(placeOf));
    for (const [place, { element }] of this.#entries) {
      if (shown.has(place)) continue;
      element.remove();
      this.#entries.delete(place);
    }
    this.#fill(this.#list, rows);
    this.#fill(this.#away, awayRows);
    this.#archive.hidden = away.length === 0;
    const unread = away.reduce((sum, conversation) => sum + (isMuted(conversation) ? 0 : conversation.unread), 0);
    this.#archiveTitle.replaceChildren(`Archived (${away.length})`, unreadBadge(unread));
    const isOffering = wanted !== "" && scope === undefined && !(canSearch && wanted === OWN_MENTIONS);
    this.#offer(isOffering ? choicesFor(wanted, knownPeople(this.#chat), new Set(all.flatMap((one) => one.with ?? []))) : []);
    this.#allRead.hidden = !isFiltered || found.length > 0 || !this.#filter.isComplete;
    this.#none.hidden = isFiltered || found.length > 0 || wanted !== "" || scope !== undefined || this.#chat.connection.state !== "live";
    for (const [list, roving] of [[this.#found, this.#roving], [this.#away, this.#rovingAway]] as const) {
      if (list.contains(document.activeElement)) continue;
      roving.stopAt(list.querySelector("[aria-current]") ?? list.querySelector("li:not([hidden]) a"));
    }
    // What is archived may leave room for more.
    if (isFiltered && !this.#hasHiddenRows) void this.#filter.loadMore();
    else if (away.length > 0 && !this.#hasHiddenRows && this.#nearEnd) void this.#loadMore();
  }

  #fill(list: HTMLUListElement, conversations: readonly Conversation[]): void {
    let next = list.firstElementChild;
    for (const conversation of conversations) {
      const element = this.#show(conversation);
      if (element === next) next = next.nextElementSibling;
      else list.insertBefore(element, next);
    }
  }

  /** People with whom the user has no chat yet. */
  #offer(choices: readonly Choice[]): void {
    const offered = JSON.stringify(choices);
    if (offered === this.#offered) return;
    this.#offered = offered;
    const focused = this.#people.querySelector<HTMLAnchorElement>(":focus")?.href;
    const links = choices.map((choice) => h("a", { class: "start", href: hrefOf(directWith(choice.user)), tabindex: -1 }, ...showChoice(choice, "Write to ")));
    this.#people.replaceChildren(...links.map((link) => h("li", {}, link)));
    this.#people.hidden = links.length === 0;
    this.#roving.focus(links.find(({ href }) => href === focused));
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
    const userId = this.#field.value.trim() !== "" && conversation.with !== undefined && displayName(conversation.with) !== conversation.with && conversation.with;
    const from = [conversation, userId, current, begun, typing, dot === undefined, time, muted, appearance([conversation.with ?? conversation.other, authorOf(conversation.last)])];

    let entry = this.#entries.get(place);
    if (entry?.from.every((part, index) => part === from[index])) return entry.element;
    if (entry === undefined) {
      const link = h("a", { href: hrefOf(place), tabindex: -1 });
      this.#entries.set(place, (entry = { element: h("li", {}, link), link, from }));
    }
    entry.from = from;
    const { link } = entry;
    const name = nameOf(place, conversation, user);
    const { last, unread, mentions, marked } = conversation;
    if (current) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
    link.replaceChildren(
      h("span", { class: "face" }, avatar(faceOf(conversation)), dot),
      h("span", { class: "name", dir: "auto" }, name, userId && h("bdi", { class: "hint" }, ` ${userId}`)),
      last ? h("time", { datetime: new Date(last.ts).toISOString(), title: exactly(last.ts) }, time) : "",
      h("span", { class: typing ? "preview typing" : "preview", dir: "auto" }, ...(typing ? [typing] : preview(conversation, begun, user))),
      h(
        "span",
        { class: muted ? "marks muted" : "marks" },
        muted && icon("muted"),
        muted && spoken("muted"),
        mentions !== undefined && h("span", { class: "unread" }, "@", spoken(" mentions you")),
        marked && unread === 0 ? h("span", { class: "unread marked" }, spoken("marked unread")) : unreadBadge(unread),
      ),
    );
    return entry.element;
  }

  /** Enter opens only the chat that was named exactly, and never starts one. Otherwise it moves to the first chat or message. */
  #key(event: KeyboardEvent): void {
    const wanted = this.#field.value.trim();
    const first = (selector: string): HTMLElement | undefined => this.#found.querySelector<HTMLElement>(`li:not([hidden]) ${selector}`) ?? undefined;
    if (event.key === "Escape") {
      this.find("");
    } else if (event.key === "ArrowDown") {
      event.preventDefault();
      this.#roving.focus(first("a"));
    } else if (event.key === "Enter" && !event.isComposing && wanted !== "") {
      event.preventDefault();
      const exact = this.#scope === undefined ? exactMatch(wanted, this.#chat.conversations().map(named)) : undefined;
      if (exact === undefined) this.#roving.focus(first("a:not(.start)"));
      else if (placeOf(exact.conversation) === this.#current) this.find("");
      else goTo(placeOf(exact.conversation));
    }
  }

  get #nearEnd(): boolean {
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    return scrollHeight - scrollTop - clientHeight < EDGE_PX;
  }

  async #loadMore(): Promise<void> {
    const { connection } = this.#chat;
    if (this.#hasHiddenRows) {
      this.#limit += STEP;
      return this.update();
    }
    if (this.#filter.isOn || this.#loading || this.#complete === connection) return;
    this.#loading = true;
    try {
      if (!(await this.#chat.loadConversations())) this.#complete = connection;
    } catch {
      // Offline: scrolling tries again.
    }
    this.#loading = false;
  }
}

function named(conversation: Conversation): { conversation: Conversation; user: string | undefined; name: string } {
  return { conversation, user: conversation.with, name: nameOf(placeOf(conversation), conversation, undefined) };
}

function unreadBadge(unread: number): HTMLElement | "" {
  return unread > 0 ? h("span", { class: "unread" }, unread > 999 ? "999+" : String(unread), spoken(" unread")) : "";
}

function preview({ kind, last }: Conversation, begun: string, user: string | undefined): (Node | string)[] {
  if (begun !== "") return [h("span", { class: "draft" }, "Draft: "), begun.slice(0, PREVIEW_LEN_MAX)];
  if (last === undefined) return ["No messages yet"];
  if (last.deleted) return [describeGone(last)];
  const from = isOwn(last, user) || (kind === "group" && !last.system) ? `${senderName(last, user)}: ` : "";
  return [from + summaryOf(last.body).slice(0, PREVIEW_LEN_MAX)];
}
