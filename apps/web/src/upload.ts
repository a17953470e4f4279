/** One file on its way to the server, with its progress and the buttons to cancel or repeat it. */
import type { ChatClient } from "chatcells";
import { type Attachment, fileName, fileSize, isImageType } from "./body.ts";
import { h, icon, iconButton } from "./dom.ts";
import { describeUploadFailure } from "./failure.ts";
import { withoutLocation } from "./metadata/index.ts";
import { type Picture, readPicture } from "./thumbnail.ts";

export interface UploadHost {
  readonly chat: ChatClient;
  readonly place: string;
  finished(): void;
  removed(upload: Upload): void;
}

export class Upload {
  readonly element: HTMLLIElement;
  /** Set once the server has the file and its thumbnail. */
  attachment: Attachment | undefined;
  readonly #file: File;
  readonly #host: UploadHost;
  readonly #cancelling = new AbortController();
  readonly #picture: Promise<Picture | undefined>;
  readonly #status = h("span", { class: "hint", role: "status" });
  readonly #progress: HTMLProgressElement;
  readonly #retry: HTMLButtonElement;
  readonly #remove: HTMLButtonElement;

  constructor(file: File, host: UploadHost) {
    this.#file = file;
    this.#host = host;
    const name = fileName(file.name);
    const face = h("span", { class: "file-icon" }, icon("file"));
    this.#progress = h("progress", { max: file.size, value: 0, "aria-label": `Uploading ${name}` });
    this.#retry = iconButton("retry", `Upload ${name} again`, () => void this.#run());
    this.#remove = iconButton("close", `Remove ${name}`, () => this.#cancel());
    const title = h("span", { class: "title" }, h("b", { dir: "auto", title: name }, name), this.#status, this.#progress);
    this.element = h("li", { class: "upload" }, face, title, this.#retry, this.#remove);
    this.#picture = readPicture(file);
    void this.#picture.then((picture) => picture && face.replaceChildren(picture.preview));
    void this.#run();
  }

  #cancel(): void {
    this.#cancelling.abort();
    this.#host.removed(this);
  }

  async #run(): Promise<void> {
    if (document.activeElement === this.#retry) this.#remove.focus();
    this.#show("uploading", fileSize(this.#file.size));
    try {
      this.attachment = await this.#transfer();
    } catch (error) {
      if (!this.#cancelling.signal.aborted) this.#show("failed", describeUploadFailure(this.#file, error));
      return;
    }
    this.#show("done", fileSize(this.#file.size));
    this.#host.finished();
  }

  async #transfer(): Promise<Attachment> {
    const { chat, place } = this.#host;
    const { signal } = this.#cancelling;
    const onProgress = ({ sent }: { sent: number }): void => this.#progress.setAttribute("value", String(sent));
    const file = await withoutLocation(this.#file);
    this.#progress.max = file.size;
    const { id, name, size, type } = await chat.upload(place, file, { signal, onProgress });
    const picture = await this.#picture;
    // The server tells the type from the content, whatever the name says.
    if (picture === undefined || !isImageType(type)) return { id, name, size, type };
    const thumb = picture.thumbnail && (await chat.upload(place, picture.thumbnail, { signal, name: "thumbnail" }));
    return { id, name, size, type, width: picture.width, height: picture.height, thumb: thumb?.id };
  }

  #show(state: "uploading" | "done" | "failed", status: string): void {
    this.element.dataset["state"] = state;
    this.#status.textContent = status;
    this.#progress.hidden = state !== "uploading";
    this.#retry.hidden = state !== "failed";
  }
}
