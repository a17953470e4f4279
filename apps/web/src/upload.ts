/** One file in the tray. It is prepared at once, and uploaded only with its message, so that removing it leaves nothing on the server. */
import { type Attachment, describeFailure, fileName, fileSize } from "chatcells/ui";
import { h, icon, iconButton } from "./dom.ts";
import { withoutLocation } from "./metadata/index.ts";
import { readPicture } from "./thumbnail.ts";

/** An entry of a body's `files`, with the bytes in the place of the IDs. The client also replaces `type` by what the server detects. */
export interface Prepared extends Omit<Attachment, "id" | "thumb"> {
  readonly id: File;
  readonly thumb?: File | undefined;
}

export class Upload {
  readonly element: HTMLLIElement;
  /** `undefined`: it cannot be sent, and its element says why. */
  readonly prepared: Promise<Prepared | undefined>;
  readonly #face = h("span", { class: "file-icon" }, icon("file"));
  readonly #status = h("span", { class: "hint", role: "status" });

  constructor(file: File, remove: (upload: Upload) => void) {
    const name = fileName(file.name);
    const title = h("span", { class: "title" }, h("b", { dir: "auto", title: name }, name), this.#status);
    this.element = h("li", { class: "upload" }, this.#face, title, iconButton("close", `Remove ${name}`, () => remove(this)));
    this.#show("preparing", fileSize(file.size));
    this.prepared = this.#prepare(file).catch((error) => void this.#show("failed", describeFailure("upload the file", error)));
  }

  async #prepare(original: File): Promise<Prepared> {
    const [file, picture] = await Promise.all([withoutLocation(original), readPicture(original)]);
    this.#show("done", fileSize(original.size));
    const common = { id: file, name: fileName(file.name), size: file.size };
    if (picture === undefined) return { ...common, type: "application/octet-stream" };
    const { preview, width, height, thumbnail } = picture;
    this.#face.replaceChildren(preview);
    return { ...common, type: original.type, width, height, thumb: thumbnail && new File([thumbnail], "thumbnail") };
  }

  #show(state: "preparing" | "done" | "failed", status: string): void {
    this.element.dataset["state"] = state;
    this.#status.textContent = status;
  }
}
