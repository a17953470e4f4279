/** The open conversation: who it is with, its messages, and the field to write in. */
import type { ChatClient, Connection, Refusal } from "chatcells";
import { faceOf, otherOf, userOf } from "chatcells/ui";
import { Announcer } from "./announcer.ts";
import { chatItems, openChatMenu } from "./chat-menu.ts";
import { Composer } from "./composer.ts";
import { DelayBar } from "./delay-bar.ts";
import { h, icon, iconButton, spoken } from "./dom.ts";
import { acceptDrops } from "./drop.ts";
import { openGroup } from "./group.ts";
import { History } from "./history.ts";
import { MessageActions } from "./message-actions.ts";
import { MessageList } from "./message-list.ts";
import { notice } from "./notice.ts";
import { PendingBar } from "./pending.ts";
import { avatar, describe, nameOf, presenceDot } from "./people.ts";
import { PinBar } from "./pin-bar.ts";
import { goToList } from "./place.ts";
import { appearance } from "./profiles.ts";
import { rosterOf } from "./roster.ts";
import { ThreadView } from "./thread-view.ts";
import { invitation } from "./welcome.ts";

const OUT = "You are not in this group. One of its admins can add you.";

export interface ConversationHost {
  /** Starts a search in this conversation. */
  readonly search: () => void;
  /** The server does not list it for the user, so it may be an open room. */
  readonly out: () => void;
}

export class ConversationView {
  readonly element: HTMLElement;
  readonly place: string;
  readonly announcer: Announcer;
  readonly #chat: ChatClient;
  readonly #history: History;
  readonly #actions: MessageActions;
  readonly #list: MessageList;
  readonly #composer: Composer;
  readonly #pins: PinBar;
  readonly #delay: DelayBar;
  readonly #pending: PendingBar;
  readonly #face = h("span", { class: "face" });
  readonly #name = h("h1", { dir: "auto" });
  readonly #description = h("p", { dir: "auto" });
  readonly #empty = h("div", { class: "empty" });
  readonly #toEnd: HTMLButtonElement;
  readonly #toUnread = h("button", { type: "button", class: "to-unread", hidden: true, onclick: () => void this.#showFirstUnread() }, icon("up"), "First unread message");
  readonly #options: HTMLElement = iconButton("more", "Chat options", () => openChatMenu(this.#chat, this.place, this.#options));
  readonly #members = iconButton("group", "Members", () => openGroup(this.#chat, this.place));
  readonly #search: HTMLElement;
  readonly #onOut: () => void;
  #thread: ThreadView | undefined;
  /** What the lines between the messages and a thread's composer were made of. */
  #lines: readonly unknown[];
  #faceShows = "";
  /** The latest request for the conversation: over which connection, and whether it was listed then. */
  #request: { readonly connection: Connection; readonly isListed: boolean } | undefined;
  /** The server has said that the user is not in this group. */
  #isOut = false;
  /** It is not listed although the user may write in it: a direct conversation with a key, before its first message. */
  #isNew = false;
  /** The list has gone to where reading begins. Until then, the end of the list says nothing about what was read. */
  #isPlaced = false;
  /** Opening a chat clears its unread mark, but a mark that another device sets later stays. */
  #clearsMark = true;

  constructor(chat: ChatClient, place: string, isLocal: boolean, host: ConversationHost) {
    this.#chat = chat;
    this.place = place;
    this.#onOut = host.out;
    this.announcer = new Announcer(chat, place);
    this.#search = iconButton("search", "Search in this chat", host.search);
    this.#lines = this.#currentLines();
    this.#toEnd = h("button", { type: "button", class: "to-end", hidden: true, onclick: () => this.#list.toEnd() });
    const history = (this.#history = new History(chat, place));
    this.#composer = new Composer(chat, place, { sent: () => this.#list.toEnd(), editLast: () => this.#actions.editLast(chat.messages(place)) });
    this.#actions = new MessageActions(chat, place, {
      composer: this.#composer,
      find: (cseq) => history.find(cseq),
      jumpTo: (cseq) => void this.jumpTo(cseq),
      openThread: (cseq) => this.#openThread(cseq),
    });
    this.#list = new MessageList(chat, place, history, this.#actions, () => this.#scrolled());
    this.#pins = new PinBar(chat, place, { jumpTo: (cseq) => void this.jumpTo(cseq), releaseFocus: () => this.#composer.focus() });
    this.#delay = new DelayBar(chat, place);
    this.#pending = new PendingBar(chat, place);
    this.#empty.append(...invitation(userOf(place), chat.user, isLocal));
    const column = h(
      "div",
      { class: "conversation" },
      this.#header(),
      this.#pins.element,
      h("div", { class: "body" }, this.#list.element, this.#empty, this.#toUnread, this.#toEnd),
      this.#delay.element,
      this.#pending.element,
      this.#composer.element,
      this.#composer.substitute,
    );
    column.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.#composer.focus();
    });
    acceptDrops(column, this.#composer);
    this.element = h("main", { class: "split" }, column, this.announcer.element);
  }

  /** To be called once it is in the page. It shows the message `cseq`, or else the first unread one. */
  open(cseq?: number): void {
    if (cseq !== undefined) void this.jumpTo(cseq);
    this.#isPlaced = cseq !== undefined;
    if (cseq === undefined && !this.#isCurrent) this.#list.open();
    this.updateHeader();
    this.#composer.open();
    this.#updateEmpty();
  }

  close(): void {
    this.announcer.close();
    this.#list.close();
    this.#thread?.close();
    this.#composer.close();
    this.#actions.close();
  }

  #openThread(cseq: number): void {
    this.#thread?.close();
    this.#thread = new ThreadView(this.#chat, this.place, cseq, { jumpTo: (cseq) => void this.jumpTo(cseq), closeThread: () => this.#closeThread() });
    this.element.append(this.#thread.element);
    this.#thread.open();
  }

  #closeThread(): void {
    const root = this.#thread?.root;
    this.#thread?.close();
    this.#thread = undefined;
    if (root === undefined || !this.#list.focus(root)) this.#composer.focus();
    this.markRead();
  }

  /** On a narrow screen, a thread hides the conversation. */
  get #isCovered(): boolean {
    return this.#thread !== undefined && getComputedStyle(this.#list.element).visibility === "hidden";
  }

  /** The user has cleared the history. */
  cleared(): void {
    if (this.#thread) this.#closeThread();
    this.#history.toNewest();
    this.#list.open();
  }

  reconnected(): void {
    this.#actions.attachments.retry();
    void this.#thread?.load();
    this.markRead();
  }

  /** The first connection is live. */
  caughtUp(): void {
    this.#actions.attachments.retry();
    this.#updateEmpty();
  }

  updateNames(): void {
    this.#list.redraw();
    this.#thread?.update();
  }

  updateMessages(): void {
    this.#list.update({ isWatched: this.#isWatched() });
    this.#thread?.update();
    this.#pins.update();
    this.#composer.updateSubject();
    this.#updateEmpty();
  }

  #header(): HTMLElement {
    return h(
      "header",
      { class: "bar" },
      iconButton("back", "Back to all chats", goToList),
      this.#face,
      h("div", { class: "title" }, this.#name, this.#description),
      this.#search,
      this.#options,
      this.#members,
    );
  }

  updateHeader(): void {
    const conversation = this.#chat.conversation(this.place);
    this.#load(conversation !== undefined);
    // Mentions need the members offline too.
    if (conversation?.kind === "group" && !this.#chat.knownMembers(this.place)) rosterOf(this.#chat, this.place);
    const isGroup = otherOf(this.#chat, this.place) === undefined && !this.#isNew;
    // A group keeps its name for who is out of it.
    const name = this.#isNew ? "New chat" : (isGroup && !conversation && this.#name.textContent) || nameOf(this.place, conversation, this.#chat.user);
    this.element.setAttribute("aria-label", name);
    this.#composer.update(`Message to ${name}`, this.#isOut ? OUT : undefined);
    this.#members.hidden = this.#isOut || !isGroup;
    this.#options.hidden = chatItems(this.#chat, this.place, this.#options).length === 0;
    this.#search.hidden = !this.#chat.features.includes("search") || !conversation?.head;
    this.#name.textContent = name;
    this.#description.textContent = describe(this.#chat, this.place);
    this.#updateFace();
    this.#pins.update();
    this.#delay.update();
    this.#pending.update();
    if (!this.#isPlaced && this.#isCurrent) {
      this.#isPlaced = true;
      // Who has not scrolled away begins to read at the first unread message.
      if (this.#list.atEnd) this.#list.open();
    }
    const lines = this.#currentLines();
    if (lines.every((part, index) => part === this.#lines[index])) return;
    this.#lines = lines;
    this.updateMessages();
  }

  /** The client has the conversation, with all that was written while the page was closed. */
  get #isCurrent(): boolean {
    return this.#chat.connection.state === "live" && !(this.#chat.conversation(this.place)?.id ?? "user:").startsWith("user:");
  }

  #currentLines(): unknown[] {
    const { timer, frozen, silenced, rules, role, other } = this.#chat.conversation(this.place) ?? {};
    return [timer, frozen, silenced, rules, role, other, this.#isOut, this.#isNew, this.#chat.notices(this.place)];
  }

  /** Leaves an unchanged picture alone, which would flicker. */
  #updateFace(): void {
    const dot = presenceDot(this.#chat, this.place);
    const conversation = this.#chat.conversation(this.place);
    const shows = `${appearance([otherOf(this.#chat, this.place)])} ${dot !== undefined}`;
    if (shows !== this.#faceShows) this.#face.replaceChildren(avatar(conversation ? faceOf(conversation) : this.place), dot ?? "");
    this.#faceShows = shows;
  }

  /** The list has only its first pages, so only the server can say that the user is out. A snapshot drops the notices too. */
  #load(isListed: boolean): void {
    const { connection } = this.#chat;
    if (isListed) this.#isOut = this.#isNew = false;
    if (connection.state !== "live" || (this.#request?.connection === connection && this.#request.isListed === isListed)) return;
    const request = { connection, isListed };
    this.#request = request;
    this.#chat.loadConversation(this.place).catch(async (error: Partial<Refusal>) => {
      const isNew = error.code === 404 && (await this.#chat.loadOlder(this.place).then(() => true, () => false));
      if (this.#request !== request || !this.element.isConnected) return;
      // A malformed ID gives 400. After any other failure one may write, and hears then what became of it.
      if (error.code !== 404 && error.code !== 400) return console.warn("failed to load the conversation:", error);
      [this.#isNew, this.#isOut] = [isNew, !isNew];
      if (this.#thread) this.#closeThread();
      this.updateHeader();
      this.#onOut();
    });
  }

  /** What is on the screen of somebody who is looking at it has been read. */
  markRead(): void {
    if (!this.#isPlaced || !this.#isWatched()) return;
    const seen = this.#list.seen();
    const conversation = this.#chat.conversation(this.place);
    if (conversation === undefined) return;
    if (seen > conversation.read || this.#clearsMark) this.#chat.markRead(this.place, seen);
    this.#clearsMark = false;
  }

  /** Until the connection is live, messages come in that belong below the line "New messages". */
  #isWatched(): boolean {
    return this.#chat.connection.state === "live" && document.visibilityState === "visible" && document.hasFocus() && !this.#isCovered;
  }

  #scrolled(): void {
    this.markRead();
    const unread = this.#chat.conversation(this.place)?.unread ?? 0;
    this.#toUnread.hidden = !this.#list.hasSkipped;
    this.#toEnd.hidden = this.#list.atEnd && !this.#list.hasSkipped;
    this.#toEnd.replaceChildren(icon("down"), spoken("Jump to newest message"), unread > 0 ? h("b", {}, String(unread), spoken(" unread")) : "");
  }

  #updateEmpty(): void {
    // Without a connection nobody knows whether somebody has written.
    const hasBeenUsed = (this.#chat.conversation(this.place)?.head ?? 0) > 0 || this.#chat.notices(this.place).length > 0;
    this.#empty.hidden = !this.#list.empty || hasBeenUsed || this.#composer.element.hidden || this.#chat.connection.state !== "live";
  }

  async #showFirstUnread(): Promise<void> {
    this.#composer.focus();
    if (!(await this.#list.toFirstUnread())) notice("Could not load the unread messages. Check your connection and try again.");
  }

  async jumpTo(cseq: number): Promise<void> {
    if (this.#isCovered) this.#closeThread();
    if (!(await this.#list.jumpTo(cseq))) notice("That message was deleted, or could not be loaded.");
  }
}
