/** Overwrites the Exif and XMP items of a HEIC or AVIF photo. They must still parse, or decoders reject the photo. */
import type { Box } from "./box.ts";
import { ascii, type Bytes, bytesOf, EMPTY_XMP, expect, type Patches, SPACE, text, viewOf } from "./bytes.ts";
import { orientationOnly } from "./tiff.ts";

/** A full box starts with its version and flags. */
const VERSION_LEN = 4;
const EMPTY_EXIF = ascii("MM\0*\0\0\0\x08");

/** A part of an item. */
interface Extent {
  readonly type: string;
  readonly at: number;
  readonly length: number;
  readonly isFirst: boolean;
}

/** A video can have a `meta` box too, with another handler. QuickTime's has no version. */
export function isHeif(meta: Box): boolean {
  const handler = meta.number(0, VERSION_LEN) === 0 ? meta.child("hdlr", VERSION_LEN) : undefined;
  return handler !== undefined && text(handler.content, 8, 4) === "pict";
}

export async function blankItems(file: Blob, meta: Box, patches: Patches): Promise<void> {
  for (const { type, at, length, isFirst } of metadataExtents(meta)) {
    if (type === "mime") patches.blank(at, length, isFirst ? EMPTY_XMP : undefined, SPACE);
    else patches.blank(at, length, isFirst ? cleanExif(await bytesOf(file, at, at + length)) : undefined);
  }
}

/** The item starts with the offset of its Exif block. */
function cleanExif(item: Bytes): Bytes {
  return Uint8Array.of(0, 0, 0, 0, ...(orientationOnly(item.subarray(4 + viewOf(item).getUint32(0))) ?? EMPTY_EXIF));
}

function* metadataExtents(meta: Box): Generator<Extent> {
  const [infos, locations, inline] = ["iinf", "iloc", "idat"].map((type) => meta.child(type, VERSION_LEN));
  expect(!!infos && !!locations, "an item index");
  const types = itemTypes(infos);
  let at = 0;
  const take = (length: number): number => {
    at += length;
    return locations.number(at - length, length);
  };
  const [version, , sizes, moreSizes] = [take(1), take(3), take(1), take(1)];
  const idLength = version < 2 ? 2 : 4;
  for (let count = take(idLength); count > 0; count--) {
    const [type, method, , base, extents] = [types.get(take(idLength)), take(version ? 2 : 0) & 15, take(2), take(moreSizes >> 4), take(2)];
    expect(extents <= 1 || sizes > 0, "extents with a position");
    for (let extent = 0; extent < extents; extent++) {
      const [, offset, length] = [take(version ? moreSizes & 15 : 0), take(sizes >> 4), take(sizes & 15)];
      if (type !== "Exif" && type !== "mime") continue;
      const origin = method === 0 ? 0 : method === 1 && inline ? inline.at + inline.headerLength : undefined;
      expect(origin !== undefined && length > 0, "an item within the file");
      yield { type, at: origin + base + offset, length, isFirst: extent === 0 };
    }
  }
}

/** By item ID. */
function itemTypes(infos: Box): Map<number, string> {
  const entries = infos.children(VERSION_LEN + (infos.number(0, 1) === 0 ? 2 : 4));
  return new Map(
    entries.map((entry) => {
      const idLength = entry.number(0, 1) < 3 ? 2 : 4;
      return [entry.number(VERSION_LEN, idLength), text(entry.content, VERSION_LEN + idLength + 2, 4)];
    }),
  );
}
