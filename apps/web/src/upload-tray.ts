/**
 * The files above a composer, and the way of its messages into the outbox.
 *
 * A tray outlives its composer, so its files stay while the user is in another conversation.
 */
import type { ChatClient } from "chatcells";
import { fileName, makeBody } from "chatcells/ui";
import { h } from "./dom.ts";
import { attempt, notice } from "./notice.ts";
import { type Prepared, Upload } from "./upload.ts";

/** The server's limit for one message. Thumbnails count, so ten photos take two messages. */
const FILES_MAX = 10;

export interface Caption {
  readonly text: string;
  readonly mentions: readonly string[];
  readonly re?: number | undefined;
}

/** The composer that shows the tray, or was the last to show it. */
export interface TrayHost {
  focus(): void;
  sent(): void;
  /** The message of this text is not sent. */
  restore(text: string): void;
}

const trays = new Map<string, UploadTray>();

/** `key` tells the composers of a conversation and of its threads apart. */
export function trayFor(chat: ChatClient, place: string, key: string, host: TrayHost): UploadTray {
  const tray = trays.get(key) ?? new UploadTray(chat, place, host);
  trays.set(key, tray);
  tray.host = host;
  return tray;
}

/** The sign-in has ended, so no tray can send any more. */
export function dropTrays(): void {
  trays.clear();
}

// A draft keeps only the text.
addEventListener("beforeunload", (event) => {
  if ([...trays.values()].some((tray) => tray.isStoringFiles)) event.preventDefault();
});

export class UploadTray {
  host: TrayHost;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #list = h("ul", { "aria-label": "Attached files" });
  readonly element = h("div", { class: "tray", hidden: true }, this.#list);
  #chosen: Upload[] = [];
  /** The number of files between the tray and the outbox. */
  #storing = 0;
  /** It resolves when the latest message has its place in the outbox. */
  #placed: Promise<unknown> = Promise.resolve();

  constructor(chat: ChatClient, place: string, host: TrayHost) {
    this.#chat = chat;
    this.#place = place;
    this.host = host;
  }

  get hasFiles(): boolean {
    return this.#chosen.length > 0;
  }

  get isStoringFiles(): boolean {
    return this.#storing > 0;
  }

  add(files: readonly File[]): void {
    const empty = files.find((file) => file.size === 0);
    const usable = files.filter((file) => file.size > 0);
    const room = Math.max(0, FILES_MAX - this.#chosen.length);
    if (usable.length > room) notice(`You can attach up to ${FILES_MAX} files at a time.`);
    else if (empty) notice(`${fileName(empty.name)} is empty, and cannot be sent.`);
    this.#show([...this.#chosen, ...usable.slice(0, room).map((file) => new Upload(file, (upload) => this.#remove(upload)))]);
  }

  /** Sends a text with the chosen files, if there are any. It resolves when the outbox has stored them, or they are back in the composer. */
  async send(caption: Caption): Promise<void> {
    const uploads = this.#chosen;
    this.#show([]);
    this.#storing += uploads.length;
    // A later text must not overtake photos that are still being prepared.
    const placed = Promise.all([Promise.all(uploads.map(({ prepared }) => prepared)), this.#placed]).then(([files]) => this.#enqueue(caption, files));
    this.#placed = placed;
    const parts = await placed;
    const stored = await Promise.all(parts.map(({ isStored }) => isStored));
    this.#storing -= uploads.length;
    const sent = parts.filter((_, index) => stored[index]).flatMap(({ indexes }) => indexes);
    if (sent.length < uploads.length) this.#show([...uploads.filter((_, index) => !sent.includes(index)), ...this.#chosen]);
    if (stored[0]) this.host.sent();
    else this.host.restore(caption.text);
  }

  /** The first message has the text. */
  #enqueue({ text, mentions, re }: Caption, files: readonly (Prepared | undefined)[]): { indexes: number[]; isStored: Promise<boolean> }[] {
    if (!files.every((file) => file !== undefined)) {
      notice("Remove the file that cannot be sent.");
      return [];
    }
    return split(files).map((part, index) => {
      const others = part.length > 0 ? { files: part } : {};
      const body = index === 0 ? makeBody(text, mentions, others) : others;
      return { indexes: part.map((file) => files.indexOf(file)), isStored: attempt("send the message", this.#chat.send(this.#place, body, { re })) };
    });
  }

  #remove(upload: Upload): void {
    this.#show(this.#chosen.filter((other) => other !== upload));
    this.host.focus();
  }

  #show(uploads: Upload[]): void {
    this.#chosen = uploads;
    this.#list.replaceChildren(...uploads.map(({ element }) => element));
    this.element.hidden = !this.hasFiles;
  }
}

/** The files of each message. There is at least one message. */
function split(files: readonly Prepared[]): Prepared[][] {
  const count = (part: readonly Prepared[]): number => part.length + part.filter(({ thumb }) => thumb).length;
  const fitting = files.filter((_, index) => count(files.slice(0, index + 1)) <= FILES_MAX);
  return fitting.length === files.length ? [fitting] : [fitting, ...split(files.slice(fitting.length))];
}
