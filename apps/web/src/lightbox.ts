/** The large view of a message's images. The arrow keys move between them. */
import type { ChatClient } from "chatcells";
import { type Attachment, defined } from "chatcells/ui";
import { openDialog, retitle } from "./dialog.ts";
import { h, iconButton } from "./dom.ts";
import { imageUrl, saveFile } from "./download.ts";

export function openLightbox(chat: ChatClient, place: string, images: readonly Attachment[], first: number): HTMLDialogElement {
  let index = first;
  const stage = h("div", { class: "stage", onclick: (event: MouseEvent) => event.target === stage && dialog.close() });
  const show = async (step: number): Promise<void> => {
    index = (index + step + images.length) % images.length;
    const { id, name } = defined(images[index]);
    retitle(dialog, images.length > 1 ? `${name} (${index + 1} of ${images.length})` : name);
    const status = h("p", { role: "status" }, "Loading…");
    const fail = (): void => status.replaceChildren("This image is not available.");
    // If the user has moved on, `status` is no longer in the page, and replacing it has no effect.
    const image: HTMLImageElement = h("img", { alt: name, onload: () => status.replaceWith(image), onerror: fail });
    stage.replaceChildren(status);
    await imageUrl(chat, place, id).then((url) => (image.src = url), fail);
  };
  const dialog = openDialog("", stage);
  dialog.classList.add("lightbox");
  const steps = [iconButton("back", "Previous image", () => void show(-1)), iconButton("next", "Next image", () => void show(1))];
  const save = iconButton("download", "Download", () => void saveFile(chat, place, defined(images[index])));
  defined(dialog.querySelector("h2")).after(...(images.length > 1 ? steps : []), save);
  dialog.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step !== undefined && images.length > 1) void show(step);
  });
  void show(0);
  return dialog;
}
