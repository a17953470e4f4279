/** Where a message is written, answered or edited, and where its files are attached. */
import { bodyFiles, bodyMentions } from "chatcells";
import type { ChatClient, ClientMessage } from "chatcells";
import { defined, duration, isOwn, makeBody, sendRestrictionOf, slowModeOf, summaryOf, textOf } from "chatcells/ui";
import { h, icon, iconButton, setText } from "./dom.ts";
import { draft, keepDraft, sendDraft } from "./drafts.ts";
import type { DropTarget } from "./drop.ts";
import { openEmojiPicker } from "./emoji-picker.ts";
import { Mentions } from "./mentions.ts";
import { storeOf } from "./message-store.ts";
import { attempt, notice } from "./notice.ts";
import { formOptions, nextTimer } from "./pending.ts";
import { senderName } from "./people.ts";
import { type TrayHost, trayFor, type UploadTray } from "./upload-tray.ts";
import { VoiceRecorder } from "./voice-recorder.ts";

/** The message that is being answered or edited. `original` is the text that an edit began with. */
type Mode = { readonly kind: "reply" | "edit"; readonly cseq: number; readonly original?: string };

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
  /** Stands in the place of {@link element} while the user cannot write. */
  readonly substitute = h("p", { class: "out", role: "status", hidden: true });
  readonly #subjectTitle = h("b", { dir: "auto" });
  readonly #subjectText = h("span", { dir: "auto" });
  readonly #about = h("div", { class: "about", hidden: true }, h("div", {}, this.#subjectTitle, this.#subjectText), iconButton("close", "Cancel", () => this.#end()));
  readonly #slowMode = h("p", { class: "hint slow-mode", hidden: true });
  readonly #voice = new VoiceRecorder(this);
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
      this.#slowMode,
      this.#tray.element,
      this.#about,
      this.#voice.element,
      h("div", { class: "field" }, this.#text, this.#emoji, this.#attach, this.#voice.button, this.#picker),
      h("button", { type: "submit", class: "send", "aria-label": "Send", title: "Send" }, icon("send")),
    );
    this.element.addEventListener("submit", (event) => {
      event.preventDefault();
      if (!this.#voice.send()) void this.#submit();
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
    this.#voice.close();
  }

  /** Shows the current features, timer, rules and restriction, and this label. The draft stays through a restriction. */
  update(label: string, restriction = sendRestrictionOf(this.#chat, this.#place)): void {
    const { placeholder } = this.#text;
    const wasHidden = this.element.hidden;
    this.element.hidden = restriction !== undefined;
    this.substitute.hidden = restriction === undefined;
    setText(this.substitute, restriction ?? "");
    const pause = slowModeOf(this.#chat, this.#place);
    this.#slowMode.hidden = pause === 0;
    setText(this.#slowMode, pause === 0 ? "" : `Slow mode: one message every ${duration(pause)}.`);
    const timer = nextTimer(this.#chat, this.#place);
    const usual = this.#options.thread === undefined ? "Write a message" : label;
    this.#text.setAttribute("aria-label", label);
    this.#text.placeholder = timer ? `Disappears after ${duration(timer)}` : usual;
    // On a phone, the placeholder can take two lines.
    if (restriction === undefined && this.element.isConnected && (wasHidden || placeholder !== this.#text.placeholder)) this.#grow();
    this.updateSubject();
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

  reply(cseq: number): void {
    this.#begin({ kind: "reply", cseq });
  }

  edit({ cseq, body }: ClientMessage): void {
    this.#begin({ kind: "edit", cseq: defined(cseq), original: textOf(body) });
    this.#text.value = textOf(body);
    this.#mentions.reset(bodyMentions(body));
    this.#grow();
  }

  /** Shows the current state of the message that is being answered or edited. If it is gone, the reply or the edit ends. */
  updateSubject(): void {
    const [store, { user }] = [storeOf(this.#chat), this.#chat];
    if (this.#mode && store.isGone(this.#place, this.#mode.cseq)) {
      notice(`The message that you were ${this.#mode.kind === "edit" ? "editing" : "answering"} is no longer there.`);
      this.#leaveMode();
    }
    const mode = this.#mode;
    const message = mode && store.readable(this.#place, mode.cseq);
    if (mode?.kind === "edit" && message && textOf(message.body) !== mode.original && this.#text.value === mode.original) {
      // Another device has edited it, and the user has changed nothing here yet.
      this.#mode = { ...mode, original: textOf(message.body) };
      this.#text.value = textOf(message.body);
      this.#mentions.reset(bodyMentions(message.body));
    }
    const sender = message && (isOwn(message, user) ? "yourself" : senderName(message, user));
    setText(this.#subjectTitle, mode?.kind === "edit" ? "Edit message" : sender ? `Reply to ${sender}` : "Reply");
    setText(this.#subjectText, message ? summaryOf(message.body) : "");
    this.#about.hidden = mode === undefined;
    this.#attach.hidden = !this.takesFiles;
    this.#voice.offer(this.takesFiles);
  }

  #begin(mode: Mode): void {
    this.#leaveMode();
    if (mode.kind === "edit") this.#voice.close();
    this.#mode = mode;
    this.updateSubject();
    this.focus();
  }

  #end(): void {
    this.#leaveMode();
    this.updateSubject();
    this.focus();
  }

  /** Back to a new message, with what had been written before an edit. */
  #leaveMode(): void {
    if (this.#mode?.kind === "edit") {
      this.#text.value = draft(this.#chat.user, this.#key);
      this.#mentions.reset();
    }
    this.#mode = undefined;
    this.#grow();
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
    const re = mode?.cseq ?? this.#options.thread;
    this.#text.value = "";
    this.#mentions.reset();
    this.#end();
    await sendDraft(this.#chat.user, this.#key, text, this.#tray.send({ text, mentions, re }));
  }

  /** The text stays in the field until the server has agreed or, without a connection, until the outbox has it. */
  async #submitEdit(mode: Mode, text: string, mentions: readonly string[]): Promise<void> {
    const { cseq } = mode;
    const body = storeOf(this.#chat).readable(this.#place, cseq)?.body;
    // Without the body, the edit would drop its files and other fields.
    if (body === undefined) return notice("Could not edit the message. It is not loaded; try again when you are connected.");
    if (text === "" && bodyFiles(body).length === 0) return;
    if (text !== textOf(body)) {
      if (!(await attempt("edit the message", this.#chat.edit(this.#place, cseq, makeBody(text, mentions, body), formOptions(this.#chat))))) return;
    }
    if (this.#mode === mode) this.#end();
  }
}
