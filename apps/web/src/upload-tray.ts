/**
 * The files above a composer. They are uploaded as soon as they are chosen, and a message that is sent meanwhile waits here for them.
 *
 * A tray outlives its composer, so uploads continue while the user is in another conversation.
 */
import type { ChatClient } from "chatcells";
import { type Attachment, fileName, makeBody } from "./body.ts";
import { defined } from "./defined.ts";
import { h } from "./dom.ts";
import { attempt, notice } from "./notice.ts";
import { Upload, type UploadHost } from "./upload.ts";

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

interface Waiting {
  uploads: Upload[];
  readonly caption: Caption;
  readonly element: HTMLElement;
}

const trays = new Map<string, UploadTray>();

/** `key` tells the composers of a conversation and of its threads apart. */
export function trayFor(chat: ChatClient, place: string, key: string, host: TrayHost): UploadTray {
  const tray = trays.get(key) ?? new UploadTray(chat, place, host);
  trays.set(key, tray);
  tray.host = host;
  return tray;
}

/** The messages that wait for their files, and are therefore not in the outbox. */
export function countWaiting(): number {
  return [...trays.values()].reduce((sum, tray) => sum + tray.waiting, 0);
}

/** The sign-in has ended, so no tray can send any more. */
export function dropTrays(): void {
  trays.clear();
}

// Unlike the outbox, these files are lost when the page is closed.
addEventListener("beforeunload", (event) => {
  if (countWaiting() > 0) event.preventDefault();
});

export class UploadTray implements UploadHost {
  readonly chat: ChatClient;
  readonly place: string;
  host: TrayHost;
  readonly #list = h("ul", { "aria-label": "Attached files", hidden: true });
  readonly element = h("div", { class: "tray", hidden: true }, this.#list);
  #chosen: Upload[] = [];
  #waiting: Waiting[] = [];

  constructor(chat: ChatClient, place: string, host: TrayHost) {
    this.chat = chat;
    this.place = place;
    this.host = host;
  }

  get hasFiles(): boolean {
    return this.#chosen.length > 0;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  add(files: readonly File[]): void {
    const empty = files.find((file) => file.size === 0);
    const usable = files.filter((file) => file.size > 0);
    const room = Math.max(0, FILES_MAX - this.#chosen.length);
    if (usable.length > room) notice(`You can attach up to ${FILES_MAX} files at a time.`);
    else if (empty) notice(`${fileName(empty.name)} is empty, and cannot be sent.`);
    this.#choose(usable.slice(0, room).map((file) => new Upload(file, this)));
  }

  /** Sends the chosen files once all of them are uploaded. */
  send(caption: Caption): void {
    const uploads = this.#chosen;
    this.#chosen = [];
    const files = h("ul", { "aria-label": "Files being sent" }, ...uploads.map(({ element }) => element));
    const title = h("p", { class: "hint" }, "Sends when the upload is complete", caption.text && ": ", h("bdi", {}, caption.text));
    const element = h("div", { class: "waiting" }, title, files);
    this.#list.before(element);
    this.#waiting.push({ uploads, caption, element });
    this.finished();
  }

  finished(): void {
    const complete = this.#waiting.filter(({ uploads }) => uploads.every((upload) => upload.attachment));
    this.#waiting = this.#waiting.filter((waiting) => !complete.includes(waiting));
    for (const waiting of complete) {
      if (waiting.element.contains(document.activeElement)) this.host.focus();
      waiting.element.remove();
      void this.#deliver(waiting);
    }
    this.#updateVisibility();
  }

  removed(upload: Upload): void {
    this.#chosen = this.#chosen.filter((other) => other !== upload);
    for (const waiting of this.#waiting) waiting.uploads = waiting.uploads.filter((other) => other !== upload);
    upload.element.remove();
    this.host.focus();
    this.finished();
  }

  /** What cannot be sent returns to the composer, and so does a text whose files were all cancelled. */
  async #deliver({ uploads, caption }: Waiting): Promise<void> {
    let { text, mentions } = caption;
    let rest = uploads;
    while (rest.length > 0) {
      const files = fitting(rest.map((upload) => defined(upload.attachment)));
      const options = { files: files.flatMap(idsOf), re: caption.re };
      if (!(await attempt("send the message", this.chat.send(this.place, makeBody(text, mentions, { files }), options)))) break;
      this.host.sent();
      [text, mentions, rest] = ["", [], rest.slice(files.length)];
    }
    this.#choose(rest);
    if (text !== "") this.host.restore(text);
  }

  #choose(uploads: readonly Upload[]): void {
    this.#chosen.push(...uploads);
    this.#list.append(...uploads.map(({ element }) => element));
    this.#updateVisibility();
  }

  #updateVisibility(): void {
    this.#list.hidden = !this.hasFiles;
    this.element.hidden = !this.hasFiles && this.waiting === 0;
  }
}

function idsOf({ id, thumb }: Attachment): string[] {
  return thumb === undefined ? [id] : [id, thumb];
}

/** As many of the first files as one message can hold. */
function fitting(files: readonly Attachment[]): Attachment[] {
  return files.filter((_, index) => files.slice(0, index + 1).flatMap(idsOf).length <= FILES_MAX);
}
