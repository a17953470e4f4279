/** Copies the frames, their timing, the loop count and the colour profile. */
import { type Bytes, bytesOf, expect, text, viewOf } from "./bytes.ts";

const HEADER_LEN = 13;
const IMAGE = 0x2c;
const EXTENSION = 0x21;
const TRAILER = 0x3b;
const GRAPHIC_CONTROL = 0xf9;
const APPLICATION = 0xff;
const KEPT_APPLICATIONS = ["NETSCAPE", "ANIMEXTS", "ICCRGBG1"];

export async function cleanGif(file: Blob): Promise<BlobPart[]> {
  const bytes = await bytesOf(file);
  const view = viewOf(bytes);
  let at = HEADER_LEN + paletteLength(view.getUint8(10));
  const parts: Bytes[] = [bytes.subarray(0, at)];
  while (at < bytes.length && bytes[at] !== TRAILER) {
    const isImage = bytes[at] === IMAGE;
    expect(isImage || bytes[at] === EXTENSION, "a block");
    let end = isImage ? at + 11 + paletteLength(view.getUint8(at + 9)) : at + 2;
    while (view.getUint8(end) > 0) end += view.getUint8(end) + 1;
    const label = bytes[at + 1];
    const isKept = isImage || label === GRAPHIC_CONTROL || (label === APPLICATION && KEPT_APPLICATIONS.includes(text(bytes, at + 3, 8)));
    if (isKept) parts.push(bytes.subarray(at, end + 1));
    at = end + 1;
  }
  return [...parts, Uint8Array.of(TRAILER)];
}

function paletteLength(flags: number): number {
  return flags & 0x80 ? 3 << ((flags & 7) + 1) : 0;
}
