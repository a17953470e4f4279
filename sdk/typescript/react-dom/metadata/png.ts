/** Copies the chunks that affect the picture or its animation. */
import { ascii, type Bytes, bytesOf, expect, text, viewOf } from "./bytes.ts";
import { orientationOnly } from "./tiff.ts";

const SIGNATURE_LEN = 8;
/** A chunk's length, type and checksum. */
const FRAME_LEN = 12;
/** A decoder needs every chunk whose type starts with a capital. */
const KEPT = /^([A-Z]...|tRNS|gAMA|cHRM|sRGB|iCCP|cICP|mDCV|cLLI|sBIT|bKGD|pHYs|acTL|fcTL|fdAT)$/;

export async function cleanPng(file: Blob): Promise<BlobPart[]> {
  const bytes = await bytesOf(file);
  const parts: Bytes[] = [bytes.subarray(0, SIGNATURE_LEN)];
  for (let at = SIGNATURE_LEN, type = ""; type !== "IEND" && at < bytes.length; ) {
    const end = at + FRAME_LEN + viewOf(bytes).getUint32(at);
    expect(end <= bytes.length, "a complete chunk");
    type = text(bytes, at + 4, 4);
    const exif = type === "eXIf" ? orientationOnly(bytes.subarray(at + 8, end - 4)) : undefined;
    if (exif) parts.push(chunk(type, exif));
    if (KEPT.test(type)) parts.push(bytes.subarray(at, end));
    at = end;
  }
  return parts;
}

function chunk(type: string, content: Bytes): Bytes {
  const bytes = Uint8Array.of(0, 0, 0, content.length, ...ascii(type), ...content, 0, 0, 0, 0);
  viewOf(bytes).setUint32(bytes.length - 4, crc32(bytes.subarray(4, -4)));
  return bytes;
}

function crc32(bytes: Bytes): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}
