/**
 * The chat box: a button in the corner of the page, and what it opens.
 *
 * It lives in a shadow tree, so neither its styles nor the page's reach the other. Texts go in as text, never as markup.
 */
import type { ChatClient, ClientMessage } from "chatcells";
import { STYLE } from "./style.ts";

/** So many messages are shown, and so many more with each click on "Earlier messages". */
const PAGE_LEN = 50;
/** Who is this close to the end sees new messages come in. */
const END_PX = 40;

const ICONS = {
  chat: "M6 4h12a3 3 0 0 1 3 3v6a3 3 0 0 1-3 3h-6l-5 4v-4H6a3 3 0 0 1-3-3V7a3 3 0 0 1 3-3z",
  close: "M6 6l12 12M18 6L6 18",
  send: "M12 19V5M6 11l6-6 6 6",
};
const STATES = { sending: "Sending", sent: "Sent", delivered: "Delivered", read: "Read", failed: "Not sent" };
const clock = new Intl.DateTimeFormat(undefined, { hour: "numeric", minute: "2-digit" });

export class Box {
  /** To be put anywhere into the page. */
  readonly element = document.createElement("chatcells-widget");
  readonly #chat: ChatClient;
  readonly #partner: string;
  readonly #conv: string;
  readonly #title: string;
  readonly #unread = make("span", { className: "unread", hidden: true });
  readonly #opener = make("button", { className: "opener", onclick: () => this.#toggle() }, icon("chat"), this.#unread);
  readonly #about = make("p");
  readonly #connection = make("p", { className: "connection", role: "status" });
  readonly #earlier = make("button", { className: "earlier", onclick: () => void this.#showEarlier() }, "Earlier messages");
  readonly #messages = make("ol");
  readonly #scroller = make("div", { className: "scroller", role: "region", ariaLabel: "Messages", tabIndex: 0 }, this.#earlier, this.#messages);
  readonly #announced = make("p", { className: "spoken", role: "log", ariaLabel: "New messages" });
  readonly #text = make("textarea", { rows: 1, placeholder: "Write a message", ariaLabel: "Message", dir: "auto" });
  readonly #box: HTMLElement;
  /** What was made of each message; one that changes is another object. */
  readonly #rows = new WeakMap<ClientMessage, HTMLLIElement>();
  #shown = PAGE_LEN;

  constructor(chat: ChatClient, partner: string, title: string) {
    this.#chat = chat;
    this.#partner = partner;
    this.#conv = `user:${partner}`;
    this.#title = title;
    const close = make("button", { ariaLabel: "Close", onclick: () => this.#toggle() }, icon("close"));
    const header = make("header", {}, make("div", {}, make("h2", {}, title), this.#about), close);
    const form = make("form", {}, this.#text, make("button", { type: "submit", className: "send", ariaLabel: "Send" }, icon("send")));
    const parts = [header, this.#connection, this.#scroller, form];
    this.#box = make("section", { className: "box", role: "dialog", ariaLabel: title, hidden: true }, ...parts);

    form.addEventListener("submit", (event) => this.#send(event));
    this.#text.addEventListener("input", () => chat.typing(this.#conv));
    this.#text.addEventListener("keydown", (event) => {
      // Enter that ends the choice of a Japanese or Chinese word is not ours.
      if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
      event.preventDefault();
      form.requestSubmit();
    });
    this.#box.addEventListener("keydown", (event) => event.key === "Escape" && this.#toggle());

    const shadow = this.element.attachShadow({ mode: "open" });
    const style = new CSSStyleSheet();
    style.replaceSync(STYLE);
    // Allowed by every policy of the page, unlike an element with styles.
    shadow.adoptedStyleSheets = [style];
    shadow.append(this.#box, this.#opener, this.#announced);

    chat.watch([partner]);
    chat.listen((update) => {
      if (update.kind === "incoming") this.#announced.textContent = `${partner}: ${textOf(update.message)}`;
      this.#update();
    });
    document.addEventListener("visibilitychange", () => this.#update());
    this.#update();
  }

  #toggle(): void {
    const isOpen = this.#box.hidden;
    this.#box.hidden = !isOpen;
    this.#update();
    if (isOpen) this.#toEnd();
    (isOpen ? this.#text : this.#opener).focus();
  }

  #update(): void {
    const isOpen = !this.#box.hidden;
    const { head = 0, unread = 0 } = this.#chat.conversation(this.#conv) ?? {};
    if (isOpen && unread > 0 && document.visibilityState === "visible") this.#chat.markRead(this.#conv, head);
    this.#unread.hidden = unread === 0;
    this.#unread.textContent = unread > 99 ? "99+" : String(unread);
    this.#opener.ariaExpanded = String(isOpen);
    this.#opener.ariaLabel = unread > 0 ? `${this.#title}, ${unread} unread` : this.#title;
    if (isOpen) this.#show();
  }

  #show(): void {
    const { connection } = this.#chat;
    const isTyping = this.#chat.whoTypes(this.#conv).length > 0;
    this.#about.textContent = isTyping ? "typing…" : this.#chat.presence(this.#partner)?.online ? "online" : "";
    this.#connection.textContent =
      connection.state === "live" ? "" : connection.state === "stopped" ? connection.message : "Connecting. What you write now is sent as soon as possible.";

    const { scrollHeight, scrollTop, clientHeight } = this.#scroller;
    const isAtEnd = scrollHeight - scrollTop - clientHeight < END_PX;
    const messages = this.#chat.messages(this.#conv);
    this.#earlier.hidden = messages.length <= this.#shown && (messages[0]?.cseq ?? 1) === 1;
    const rows = messages.slice(-this.#shown).map((message) => this.#row(message));
    // Only what differs is touched: the focus may be on a button in there.
    rows.forEach((row, at) => {
      const before = this.#messages.children[at];
      if (before === undefined) this.#messages.append(row);
      else if (before !== row) before.replaceWith(row);
    });
    while (this.#messages.childElementCount > rows.length) this.#messages.lastElementChild!.remove();
    if (isAtEnd) this.#toEnd();
  }

  #toEnd(): void {
    this.#scroller.scrollTop = this.#scroller.scrollHeight;
  }

  #row(message: ClientMessage): HTMLLIElement {
    let row = this.#rows.get(message);
    if (row) return row;
    const { from, ts, state, error, mid, lost } = message;
    const isMine = from === this.#chat.user;
    const details = make("small", {}, clock.format(ts), isMine ? ` · ${STATES[state]}${error ? `: ${error}` : ""}` : "");
    const who = make("span", { className: "spoken" }, lost ? "" : isMine ? "You: " : `${from}: `);
    row = make("li", { className: isMine ? "mine" : "" }, make("p", { dir: "auto" }, who, textOf(message)), details);
    if (state === "failed") row.append(make("button", { onclick: () => void this.#chat.retry(this.#conv, mid!) }, "Try again"));
    this.#rows.set(message, row);
    return row;
  }

  async #showEarlier(): Promise<void> {
    this.#shown += PAGE_LEN;
    if (this.#chat.messages(this.#conv).length < this.#shown) await this.#chat.loadOlder(this.#conv);
    const below = this.#scroller.scrollHeight - this.#scroller.scrollTop;
    this.#show();
    this.#scroller.scrollTop = this.#scroller.scrollHeight - below;
  }

  #send(event: Event): void {
    event.preventDefault();
    const text = this.#text.value.trim();
    if (text === "") return;
    this.#text.value = "";
    this.#toEnd();
    void this.#chat.send(this.#conv, text);
  }
}

function textOf({ body, deleted, lost }: ClientMessage): string {
  if (lost) return "Message lost on the server";
  if (deleted) return "Message deleted";
  return typeof body === "string" ? body : JSON.stringify(body);
}

function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  properties: Partial<HTMLElementTagNameMap[Tag]> = {},
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = Object.assign(document.createElement(tag), tag === "button" && { type: "button" }, properties);
  element.append(...children);
  return element;
}

/** On a grid of 24 by 24, drawn as lines. */
function icon(name: keyof typeof ICONS): SVGSVGElement {
  const space = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(space, "svg");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("aria-hidden", "true");
  const path = document.createElementNS(space, "path");
  path.setAttribute("d", ICONS[name]);
  svg.append(path);
  return svg;
}
