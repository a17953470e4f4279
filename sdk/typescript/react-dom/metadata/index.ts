/**
 * Removes the metadata that can hold a position from photos and videos, before they are uploaded. Nothing is decoded or encoded, so
 * the picture keeps its quality. The content decides the format, because a file's name and type can be wrong.
 */
import { UserError } from "../../ui/translate.ts";
import { cleanBoxes } from "./boxes.ts";
import { bytesOf, text } from "./bytes.ts";
import { cleanGif } from "./gif.ts";
import { cleanJpeg } from "./jpeg.ts";
import { cleanPng } from "./png.ts";
import { cleanTiff } from "./tiff.ts";
import { cleanWebp } from "./webp.ts";

const SIGNATURE_LEN = 12;

/** Each function throws if it cannot follow the file's structure. */
const FORMATS: readonly [signature: RegExp, clean: (file: Blob) => Promise<BlobPart[]>][] = [
  [/^\xff\xd8\xff/, cleanJpeg],
  [/^\x89PNG\r\n/, cleanPng],
  [/^RIFF....WEBP/s, cleanWebp],
  [/^GIF8[79]a/, cleanGif],
  [/^(II\*\0|MM\0\*)/, cleanTiff],
  // Older QuickTime files have no `ftyp`. A text can have the same letters there, but not after a zero byte.
  [/^\0...(ftyp|moov|wide|free|mdat)/s, cleanBoxes],
];

/** Returns other formats unchanged. Rejects a damaged photo or video, because it may still contain its position. */
export async function withoutLocation(file: File): Promise<File> {
  const start = text(await bytesOf(file, 0, SIGNATURE_LEN), 0, SIGNATURE_LEN);
  const clean = FORMATS.find(([signature]) => signature.test(start))?.[1];
  if (!clean) return file;
  try {
    return new File(await clean(file), file.name, { type: file.type });
  } catch (cause) {
    throw new UserError("The file is damaged, so its location data cannot be removed.", {}, { cause });
  }
}
