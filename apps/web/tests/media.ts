/** The files in `media/`, which contain a position. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

export const PHOTOS = ["jpg", "png", "webp", "gif", "avif", "heic", "tiff"].map((extension) => `photo.${extension}`);
export const VIDEOS = ["video.mp4", "video.mov"];

/** The place name, the latitude as text, and its degrees and minutes as Exif rationals in both byte orders. */
const TRACES = ["Secretville", "48.858", "48,51", "\0\0\0\x30\0\0\0\x01\0\0\0\x33", "\x30\0\0\0\x01\0\0\0\x33\0\0\0"];

export function media(name: string): Buffer<ArrayBuffer> {
  // Tests run from `node_modules/.cache/tests-…`.
  return readFileSync(new URL(`../../../apps/web/tests/media/${name}`, import.meta.url));
}

export function assertNoLocation(bytes: Buffer, name: string): void {
  assert.deepEqual(TRACES.filter((trace) => bytes.includes(trace, 0, "latin1")), [], `${name} has a location`);
}
