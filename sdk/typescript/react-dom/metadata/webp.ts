/** Copies the chunks that affect the picture or its animation, and corrects the header. */
import { ascii, type Bytes, bytesOf, expect, text, viewOf } from "./bytes.ts";
import { orientationOnly } from "./tiff.ts";

const HEADER_LEN = 12;
const KEPT = ["VP8X", "VP8 ", "VP8L", "ALPH", "ANIM", "ANMF", "ICCP"];
/** In the `VP8X` chunk, which is the first if there is one. */
const FLAGS_AT = 20;
const HAS_EXIF = 0x08;
const HAS_XMP = 0x04;

export async function cleanWebp(file: Blob): Promise<BlobPart[]> {
  const bytes = await bytesOf(file);
  const view = viewOf(bytes);
  const fileEnd = Math.min(bytes.length, 8 + view.getUint32(4, true));
  const parts: Bytes[] = [bytes.subarray(0, HEADER_LEN)];
  let exif: Bytes | undefined;
  for (let at = HEADER_LEN; at < fileEnd; ) {
    const [type, length] = [text(bytes, at, 4), view.getUint32(at + 4, true)];
    expect(at + 8 + length <= bytes.length, "a complete chunk");
    const end = at + 8 + length + (length % 2);
    if (type === "EXIF") exif ??= orientationOnly(bytes.subarray(at + 8, end));
    if (KEPT.includes(type)) parts.push(bytes.subarray(at, end));
    at = end;
  }
  if (text(bytes, HEADER_LEN, 4) === "VP8X") {
    view.setUint8(FLAGS_AT, view.getUint8(FLAGS_AT) & ~(exif ? HAS_XMP : HAS_XMP | HAS_EXIF));
    if (exif) parts.push(Uint8Array.of(...ascii("EXIF"), exif.length, 0, 0, 0), exif);
  }
  view.setUint32(4, parts.reduce((sum, { length }) => sum + length, -8), true);
  return parts;
}
