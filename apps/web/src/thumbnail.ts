/** Measures an image that is about to be sent, and makes its smaller copy. The server never alters or scales a file. */
import { defined, isImageType } from "chatcells/ui";

/** Twice the size of an image in a message, for dense screens. */
const EDGE_MAX_PX = 720;
/** A smaller file is its own thumbnail, which also keeps a short animation moving. */
const SMALL_LEN_MAX = 100_000;
const QUALITY = 0.8;

export interface Picture {
  readonly width: number;
  readonly height: number;
  readonly preview: HTMLCanvasElement;
  readonly thumbnail: Blob | undefined;
}

/** A decoded photo takes about 50 MB, so they are decoded one at a time. */
let previous: Promise<unknown> = Promise.resolve();

/** `undefined`: it is no image that the page shows, or it is damaged. It is then sent like any other file. */
export function readPicture(file: File): Promise<Picture | undefined> {
  if (!isImageType(file.type)) return Promise.resolve(undefined);
  const picture = previous.then(() => decode(file)).catch(() => undefined);
  previous = picture;
  return picture;
}

async function decode(file: File): Promise<Picture> {
  // This applies the rotation that a camera noted in the file.
  const bitmap = await createImageBitmap(file);
  const { width, height } = bitmap;
  const scale = Math.min(1, EDGE_MAX_PX / Math.max(width, height));
  const preview = document.createElement("canvas");
  preview.width = Math.max(1, Math.round(width * scale));
  preview.height = Math.max(1, Math.round(height * scale));
  const context = defined(preview.getContext("2d"));
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, preview.width, preview.height);
  bitmap.close();
  const copy = file.size > SMALL_LEN_MAX ? await encode(preview, file.type) : null;
  return { width, height, preview, thumbnail: copy && copy.size < file.size ? copy : undefined };
}

/** WebP keeps transparency. A browser that cannot write it returns PNG. */
function encode(canvas: HTMLCanvasElement, original: string): Promise<Blob | null> {
  return new Promise((resolve) => canvas.toBlob(resolve, original === "image/jpeg" ? original : "image/webp", QUALITY));
}
