/**
 * Videos (MP4, QuickTime) and HEIF photos (HEIC, AVIF). Their indexes hold offsets into the file, so metadata is overwritten in place.
 * The rotation is a property of the track or the image, and stays.
 */
import { Box, HEADER_LEN_MAX, type Header, headerOf } from "./box.ts";
import { ascii, bytesOf, expect, Patches, text } from "./bytes.ts";
import { blankItems, isHeif } from "./heif.ts";

/** User data, item lists, XMP and vendors' extensions, a motion photo's video, Samsung's trailer, and the remains of earlier edits. */
const METADATA = ["udta", "meta", "uuid", "XMP_", "mpvd", "sefd", "free", "skip"];
/** The handlers of tracks in which phones and action cameras log their position. */
const METADATA_TRACKS = ["meta", "camm"];
/** Audio files, whose tags are what the user wants to send, and Canon's raw photos, which cannot be opened without their `uuid` boxes. */
const UNCHANGED_BRANDS = ["M4A ", "M4B ", "crx "];

export async function cleanBoxes(file: Blob): Promise<BlobPart[]> {
  const patches = new Patches(file);
  let hasIndex = false;
  for (let at = 0; at < file.size; ) {
    const header = await readHeader(file, at);
    if (!header) {
      // Phones append data of their own.
      expect(hasIndex, "a box");
      patches.blank(at, file.size - at);
      break;
    }
    const box = ["ftyp", "moov", "meta"].includes(header.type) ? new Box(await bytesOf(file, at, at + header.length), at) : undefined;
    if (box?.type === "ftyp" && UNCHANGED_BRANDS.includes(text(box.content, 0, 4))) return [file];
    const isImage = box?.type === "meta" && isHeif(box);
    if (box?.type === "moov") cleanMovie(box, patches);
    else if (isImage) await blankItems(file, box, patches);
    else if (METADATA.includes(header.type)) free({ ...header, at }, patches);
    hasIndex ||= isImage || header.type === "moov";
    at += header.length;
  }
  return patches.apply();
}

/** `undefined`: what follows is no box. Truncated media data is damage instead, and must not be taken for a trailer. */
async function readHeader(file: Blob, at: number): Promise<Header | undefined> {
  const bytes = await bytesOf(file, at, at + HEADER_LEN_MAX);
  try {
    return headerOf(bytes, file.size - at);
  } catch (error) {
    if (text(bytes, 4, 4) === "mdat") throw error;
    return undefined;
  }
}

/** Turns a box into padding. */
function free({ at, headerLength, length }: Header & { readonly at: number }, patches: Patches): void {
  patches.blank(at + 4, 4, ascii("free"));
  patches.blank(at + headerLength, length - headerLength);
}

function cleanMovie(parent: Box, patches: Patches): void {
  for (const box of parent.children()) {
    if (METADATA.includes(box.type)) free(box, patches);
    else if (box.type === "trak" && parent.type === "moov") cleanTrack(box, patches);
  }
}

function cleanTrack(track: Box, patches: Patches): void {
  const media = track.child("mdia");
  const handler = media?.child("hdlr");
  const table = media?.child("minf")?.child("stbl");
  const isMetadata = handler && METADATA_TRACKS.includes(text(handler.content, 8, 4));
  // The track of a fragmented file has no samples here, and must stay because the fragments refer to it.
  if (isMetadata && table && blankSamples(table, patches) > 0) free(track, patches);
  else cleanMovie(track, patches);
}

/** Returns the number of chunks. */
function blankSamples(table: Box, patches: Patches): number {
  const [sizes, runs, chunks] = [table.child("stsz"), table.child("stsc"), table.child("stco") ?? table.child("co64")];
  expect(!!sizes && !!runs && !!chunks, "a sample table");
  const offsetLength = chunks.type === "stco" ? 4 : 8;
  const [chunkCount, runCount, fixedSize] = [chunks.number(4, 4), runs.number(4, 4), sizes.number(4, 4)];
  for (let chunk = 0, run = 0, sample = 0; chunk < chunkCount; chunk++) {
    // A run names its first chunk, counted from 1, and the samples in each of its chunks.
    while (run + 1 < runCount && runs.number(8 + (run + 1) * 12, 4) <= chunk + 1) run++;
    const count = runs.number(12 + run * 12, 4);
    let length = fixedSize * count;
    if (fixedSize === 0) for (const end = sample + count; sample < end; sample++) length += sizes.number(12 + sample * 4, 4);
    patches.blank(chunks.number(8 + chunk * offsetLength, offsetLength), length);
  }
  return chunkCount;
}
