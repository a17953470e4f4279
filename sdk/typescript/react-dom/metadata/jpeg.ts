/** Copies the segments that a decoder needs. It drops what follows the image, such as a motion photo's video, which has its own position. */
import { ascii, type Bytes, bytesOf, expect, text, viewOf } from "./bytes.ts";
import { orientationOnly } from "./tiff.ts";

const START_OF_SCAN = 0xda;
const END_OF_IMAGE = 0xd9;
const COMMENT = 0xfe;
const APP0 = 0xe0;
const APP1 = 0xe1;
const EXIF = "Exif\0\0";
/** The application segments that affect the colours. */
const KEPT = /^(JFIF\0|ICC_PROFILE\0|Adobe)/;

export async function cleanJpeg(file: Blob): Promise<BlobPart[]> {
  const bytes = await bytesOf(file);
  const view = viewOf(bytes);
  const parts: Bytes[] = [bytes.subarray(0, 2)];
  let hasScan = false;
  // Decoders skip stray bytes between segments, and show what there is of a truncated scan.
  for (let at = nextMarker(bytes, 2); at < bytes.length; ) {
    const marker = view.getUint8(at + 1);
    if (marker === END_OF_IMAGE) {
      parts.push(bytes.subarray(at, at + 2));
      break;
    }
    const end = at + 2 + view.getUint16(at + 2);
    expect(end >= at + 4 && end <= bytes.length, "a complete segment");
    const next = nextMarker(bytes, end);
    hasScan ||= marker === START_OF_SCAN;
    parts.push(...(marker === START_OF_SCAN ? [bytes.subarray(at, next)] : cleanSegment(marker, bytes.subarray(at, end))));
    at = next;
  }
  expect(hasScan, "image data");
  return parts;
}

function cleanSegment(marker: number, segment: Bytes): Bytes[] {
  if (marker < APP0 || marker > COMMENT) return [segment];
  const name = text(segment, 4, 12);
  if (marker !== COMMENT && KEPT.test(name)) return [segment];
  const exif = marker === APP1 && name.startsWith("Exif\0") ? orientationOnly(segment.subarray(4)) : undefined;
  return exif ? [Uint8Array.of(0xff, APP1, 0, 2 + EXIF.length + exif.length), ascii(EXIF), exif] : [];
}

/** Skips escaped bytes, restart markers and padding. Returns the file's length if no marker follows. */
function nextMarker(bytes: Bytes, from: number): number {
  for (let at = bytes.indexOf(0xff, from); at >= 0; at = bytes.indexOf(0xff, at + 1)) {
    const marker = bytes[at + 1] ?? 0;
    if (marker >= 0xc0 && marker !== 0xff && (marker < 0xd0 || marker > 0xd8)) return at;
  }
  return bytes.length;
}
