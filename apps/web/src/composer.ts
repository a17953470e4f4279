/** Where a message is written, answered or edited, and where its files are attached. */
import { bodyFiles, bodyMentions } from "chatcells";
import type { ChatClient, ClientMessage } from "chatcells";
import { makeBody, summaryOf, textOf } from "./body.ts";
import { h, icon, iconButton } from "./dom.ts";
import { draft, keepDraft } from "./drafts.ts";
import type { DropTarget } from "./drop.ts";
import { openEmojiPicker } from "./emoji-picker.ts";
import { Mentions } from "./mentions.ts";
import { attempt } from "./notice.ts";
import { duration } from "./time.ts";
import { type TrayHost, trayFor, type UploadTray } from "./upload-tray.ts";

type Mode = { readonly kind: "reply" | "edit"; readonly message: ClientMessage };

export interface ComposerOptions {
  /** The `cseq` of the message that everything written here answers. */
  readonly thread?: number;
  /** A message is on its way. */
  sent(): void;
  /** The up arrow was pressed in an empty field. */
  editLast(): void;
}

export class Composer implements TrayHost, DropTarget {
  readonly element: HTMLFormElement;
  readonly #text: HTMLTextAreaElement;
  readonly #about = h("div", { class: "about", hidden: true });
  readonly #picker = h("input", { type: "file", multiple: true, hidden: true, onchange: () => this.#picked() });
  readonly #attach = iconButton("attach", "Attach files", () => this.#picker.click());
  readonly #emoji: HTMLElement = iconButton("emoji", "Insert emoji", () => openEmojiPicker(this.#emoji, (sign) => this.#insert(sign)));
  readonly #chat: ChatClient;
  readonly #place: string;
  /** Under which the draft and the chosen files are kept. */
  readonly #key: string;
  readonly #options: ComposerOptions;
  readonly #mentions: Mentions;
  readonly #tray: UploadTray;
  #mode: Mode | undefined;
  #edited = Promise.resolve(true);

  constructor(chat: ChatClient, place: string, options: ComposerOptions) {
    this.#chat = chat;
    this.#place = place;
    this.#key = options.thread === undefined ? place : `thread ${options.thread} ${place}`;
    this.#options = options;
    this.#text = h("textarea", {
      rows: 1,
      dir: "auto",
      enterkeyhint: "send",
      oninput: () => this.#changed(),
      onkeydown: (event: KeyboardEvent) => this.#keyPressed(event),
      onpaste: (event: ClipboardEvent) => this.#pasted(event),
    });
    this.#mentions = new Mentions(chat, place, this.#text);
    this.#tray = trayFor(chat, place, this.#key, this);
    this.element = h(
      "form",
      { class: "composer" },
      this.#mentions.element,
      this.#tray.element,
      this.#about,
      h("div", { class: "field" }, this.#text, this.#emoji, this.#attach, this.#picker),
      h("button", { type: "submit", class: "send", "aria-label": "Send", title: "Send" }, icon("send")),
    );
    this.element.addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#submit();
    });
    this.#text.value = draft(chat.user, this.#key);
  }

  /** To be called once it is in the page: only then its text has a height. */
  open(): void {
    this.#grow();
    this.#mentions.update();
    // On a phone this would open the keyboard over the conversation.
    if (matchMedia("(hover: hover)").matches) this.focus();
  }

  close(): void {
    this.#mentions.close();
  }

  /** Shows the current features and timer, and this label. */
  update(label: string): void {
    const timer = this.#chat.conversation(this.#place)?.timer?.ms;
    const usual = this.#options.thread === undefined ? "Write a message" : label;
    this.#text.setAttribute("aria-label", label);
    this.#text.placeholder = timer ? `Disappears after ${duration(timer)}` : usual;
    this.#attach.hidden = !this.takesFiles;
  }

  focus(): void {
    this.#text.focus();
  }

  /** An edit cannot change a message's files. */
  get takesFiles(): boolean {
    return this.#chat.features.includes("files") && this.#mode?.kind !== "edit" && !this.element.hidden;
  }

  attach(files: readonly File[]): void {
    this.#tray.add(files);
    this.focus();
  }

  sent(): void {
    if (this.element.isConnected) this.#options.sent();
  }

  restore(text: string): void {
    const isEditing = this.#mode?.kind === "edit";
    const restored = [text, isEditing ? draft(this.#chat.user, this.#key) : this.#text.value].filter(Boolean).join("\n");
    keepDraft(this.#chat.user, this.#key, restored);
    if (!isEditing) this.#text.value = restored;
    this.#grow();
  }

  reply(message: ClientMessage, name: string): void {
    this.#begin({ kind: "reply", message }, `Reply to ${name}`);
  }

  edit(message: ClientMessage): void {
    this.#begin({ kind: "edit", message }, "Edit message");
    this.#text.value = textOf(message.body);
    this.#mentions.reset(bodyMentions(message.body));
    this.#grow();
  }

  #begin(mode: Mode, title: string): void {
    if (this.#mode?.kind === "edit") this.#end();
    this.#mode = mode;
    this.#about.replaceChildren(
      h("div", {}, h("b", { dir: "auto" }, title), h("span", { dir: "auto" }, summaryOf(mode.message.body))),
      iconButton("close", "Cancel", () => this.#end()),
    );
    this.#about.hidden = false;
    this.#attach.hidden = !this.takesFiles;
    this.focus();
  }

  /** Back to a new message, with what had been written before an edit. */
  #end(): void {
    if (this.#mode?.kind === "edit") {
      this.#text.value = draft(this.#chat.user, this.#key);
      this.#mentions.reset();
    }
    this.#mode = undefined;
    this.#about.hidden = true;
    this.#attach.hidden = !this.takesFiles;
    this.#grow();
    this.focus();
  }

  #changed(): void {
    this.#grow();
    if (this.#mode?.kind !== "edit") keepDraft(this.#chat.user, this.#key, this.#text.value);
    if (this.#text.value !== "") this.#chat.typing(this.#place);
  }

  #insert(sign: string): void {
    this.#text.setRangeText(sign, this.#text.selectionStart, this.#text.selectionEnd, "end");
    this.focus();
    this.#changed();
  }

  #picked(): void {
    this.attach([...(this.#picker.files ?? [])]);
    // Otherwise choosing the same file again is no change.
    this.#picker.value = "";
  }

  #pasted(event: ClipboardEvent): void {
    const { files = [], types = [] } = event.clipboardData ?? {};
    // Office programs add a picture of the text that was copied.
    const isRichText = ["text/plain", "text/html"].every((type) => types.some((other) => other === type));
    if (files.length === 0 || isRichText || !this.takesFiles) return;
    event.preventDefault();
    this.attach([...files]);
  }

  #grow(): void {
    const { style } = this.#text;
    style.height = "auto";
    style.height = `${this.#text.scrollHeight}px`;
  }

  #keyPressed(event: KeyboardEvent): void {
    // Enter that ends the choice of a Japanese or Chinese word is not ours.
    if (event.isComposing || this.#mentions.key(event)) return;
    if (event.key === "Enter" && !event.shiftKey) {
      event.preventDefault();
      this.element.requestSubmit();
    } else if (event.key === "Escape" && this.#mode) {
      event.stopPropagation();
      this.#end();
    } else if (event.key === "ArrowUp" && this.#text.value === "" && !this.#mode) {
      event.preventDefault();
      this.#options.editLast();
    }
  }

  async #submit(): Promise<void> {
    const text = this.#text.value.trim();
    const mentions = this.#mentions.in(text);
    const mode = this.#mode;
    if (mode?.kind === "edit") return this.#submitEdit(mode, text, mentions);
    if (text === "" && !this.#tray.hasFiles) return;
    const re = mode?.message.cseq ?? this.#options.thread;
    this.#text.value = "";
    keepDraft(this.#chat.user, this.#key, "");
    this.#mentions.reset();
    this.#end();
    if (this.#tray.hasFiles) this.#tray.send({ text, mentions, re });
    else if (await attempt(this.#chat.send(this.#place, makeBody(text, mentions), { re }))) this.sent();
    else this.restore(text);
  }

  /** The text stays in the field until the server has agreed. */
  async #submitEdit(mode: Mode, text: string, mentions: readonly string[]): Promise<void> {
    const { body, cseq } = mode.message;
    if (text === "" && bodyFiles(body).length === 0) return;
    if (text !== textOf(body)) {
      // One after the other: an earlier one that was told to wait would undo this.
      this.#edited = this.#edited.then(() => attempt(this.#chat.edit(this.#place, cseq!, makeBody(text, mentions, body))));
      if (!(await this.#edited)) return;
    }
    if (this.#mode === mode) this.#end();
  }
}
