/**
 * Fetches attached files. A URL expires, so each use asks for a new one.
 *
 * The bytes go from the server straight to an `img`, a player or the disk. A `blob:` URL would give them this page's origin, without the
 * headers that keep them inert.
 */
import type { ChatClient } from "chatcells";
import { type Attachment, fileName, isImageType } from "chatcells/ui";
import { h } from "./dom.ts";
import { attempt, notice } from "./notice.ts";

/** Rejects unless the server has recognized an image. The type in the body is only the sender's claim. */
export async function imageUrl(chat: ChatClient, place: string, file: string): Promise<string> {
  const pending = chat.pendingFile(file);
  if (pending) return dataUrl(pending);
  const { url, type } = await chat.download(place, file);
  if (!isImageType(type)) throw new Error("the file is not an image");
  return url;
}

export async function saveFile(chat: ChatClient, place: string, { id }: Attachment): Promise<void> {
  if (chat.pendingFile(id)) return notice("The file has not been sent yet.");
  const save = async (): Promise<void> => {
    const { url, name, type } = await chat.download(place, id);
    // If another origin serves an image or a video, the browser ignores `download` and shows it. It must not replace the page.
    h("a", { href: url, download: fileName(name), target: /^(image|video|audio)\//.test(type) && "_blank", rel: "noopener noreferrer" }).click();
  };
  await attempt("download the file", save());
}

/** For the user's own image in the outbox. The browser recognizes the format by the content. */
function dataUrl(blob: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}
