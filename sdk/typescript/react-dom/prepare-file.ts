/** Makes a chosen file ready to send: without its position, and if it is an image, with its size and a smaller copy. The server alters no file. */
import { type ChosenFile, defined, fileName, isImageType, type OutgoingFile } from "../ui/index.ts";
import { withoutLocation } from "./metadata/index.ts";

/** Twice the size of an image in a message, for dense screens. */
const EDGE_MAX_PX = 720;
/** A message shows only a part of a long screenshot, so its copy keeps this width. */
const SHORT_EDGE_MIN_PX = 400;
/** Browsers refuse much larger canvases. */
const CANVAS_EDGE_MAX_PX = 8192;
/** A smaller file is its own thumbnail, which also keeps a short animation moving. */
const SMALL_LEN_MAX = 100_000;
const QUALITY = 0.8;

type Picture = Pick<OutgoingFile, "width" | "height" | "thumb">;

/** A decoded photo takes about 50 MB, so they are decoded one at a time. */
let previous: Promise<unknown> = Promise.resolve();

export function chosenFile(original: File): ChosenFile {
  const prepare = async (): Promise<OutgoingFile> => {
    const [id, picture] = await Promise.all([withoutLocation(original), readPicture(original)]);
    // The client replaces `type` by what the server detects.
    return { id, name: fileName(id.name), size: id.size, type: picture ? original.type : "application/octet-stream", ...picture };
  };
  return { name: original.name, size: original.size, prepare };
}

/** `undefined`: it is no image that a message shows, or it is damaged. It is then sent like any other file. */
async function readPicture(file: File): Promise<Picture | undefined> {
  if (!isImageType(file.type)) return undefined;
  const picture = previous.then(() => decode(file)).catch(() => undefined);
  previous = picture;
  return picture;
}

async function decode(file: File): Promise<Picture> {
  // This applies the rotation that a camera noted in the file.
  const bitmap = await createImageBitmap(file);
  const { width, height } = bitmap;
  const copy = file.size > SMALL_LEN_MAX ? await scaled(bitmap, file) : null;
  bitmap.close();
  return { width, height, thumb: copy && copy.size < file.size ? new File([copy], "thumbnail") : undefined };
}

async function scaled(bitmap: ImageBitmap, file: File): Promise<Blob | null> {
  const { width, height } = bitmap;
  const [long, short] = [Math.max(width, height), Math.min(width, height)];
  const scale = Math.min(1, CANVAS_EDGE_MAX_PX / long, Math.max(EDGE_MAX_PX / long, SHORT_EDGE_MIN_PX / short));
  const canvas = Object.assign(document.createElement("canvas"), { width: Math.max(1, Math.round(width * scale)), height: Math.max(1, Math.round(height * scale)) });
  const context = defined(canvas.getContext("2d"));
  context.imageSmoothingQuality = "high";
  context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
  // JPEG turns transparency black, and a name can be wrong, so the content decides. A browser that cannot write WebP returns PNG.
  const isJpeg = new Uint8Array(await file.slice(0, 1).arrayBuffer())[0] === 0xff;
  return new Promise((resolve) => canvas.toBlob(resolve, isJpeg ? "image/jpeg" : "image/webp", QUALITY));
}
