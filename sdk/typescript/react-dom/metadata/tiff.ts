/** The TIFF structure, which is both a file format (DNG and most raw photos too) and the content of an Exif block. */
import { ascii, type Bytes, bytesOf, EMPTY_XMP, expect, Patches, SPACE, viewOf } from "./bytes.ts";

const ORIENTATION = 0x0112;
const GPS = 0x8825;
/** SubIFDs and the Exif directory. */
const DIRECTORIES = [0x014a, 0x8769];
const XMP = 0x02bc;
/** IPTC and Photoshop's resources. */
const TEXTS = [0x83bb, 0x8649];
const ENTRY_LEN = 12;
/** By field type. */
const VALUE_LENS = [0, 1, 1, 2, 4, 8, 1, 1, 2, 4, 8, 4, 8, 4];

interface Entry {
  readonly tag: number;
  /** Where its value is. */
  readonly at: number;
  readonly length: number;
}

class Tiff {
  readonly #view: DataView;
  readonly #isLittleEndian: boolean;

  constructor(bytes: Bytes) {
    this.#view = viewOf(bytes);
    this.#isLittleEndian = bytes[0] === 0x49;
  }

  short(at: number): number {
    return this.#view.getUint16(at, this.#isLittleEndian);
  }

  long(at: number): number {
    return this.#view.getUint32(at, this.#isLittleEndian);
  }

  entries(directory: number): Entry[] {
    return Array.from({ length: this.short(directory) }, (_, index) => {
      const at = directory + 2 + index * ENTRY_LEN;
      const length = (VALUE_LENS[this.short(at + 2)] ?? 0) * this.long(at + 4);
      return { tag: this.short(at), at: length > 4 ? this.long(at + 8) : at + 8, length };
    });
  }

  /** Where the offset of the next directory is. */
  end(directory: number): number {
    return directory + 2 + this.short(directory) * ENTRY_LEN;
  }
}

/** An Exif block that has only the orientation of this one. `undefined`: the picture needs none. */
export function orientationOnly(exif: Bytes): Bytes | undefined {
  try {
    // Some encoders keep JPEG's prefix in other formats.
    const tiff = new Tiff(exif[0] === 0x45 ? exif.subarray("Exif\0\0".length) : exif);
    const entry = tiff.entries(tiff.long(4)).find(({ tag }) => tag === ORIENTATION);
    const orientation = entry ? tiff.short(entry.at) : 1;
    if (orientation < 2 || orientation > 8) return undefined;
    return ascii(`MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0${String.fromCharCode(orientation)}\0\0\0\0\0\0`);
  } catch {
    // No viewer can read an orientation from it either.
    return undefined;
  }
}

/** Empties the GPS directory and the text blocks. The other tags describe the pixels, and stay. */
export async function cleanTiff(file: Blob): Promise<BlobPart[]> {
  const tiff = new Tiff(await bytesOf(file));
  const patches = new Patches(file);
  const directories = new Set([tiff.long(4)]);
  let room = file.size;
  for (const directory of directories) {
    if (directory === 0) continue;
    room -= tiff.end(directory) - directory;
    expect(room >= 0, "directories that do not overlap");
    for (const { tag, at, length } of tiff.entries(directory)) {
      if (tag === GPS) blankDirectory(tiff, tiff.long(at), patches);
      if (tag === XMP) patches.blank(at, length, EMPTY_XMP, SPACE);
      if (TEXTS.includes(tag)) patches.blank(at, length);
      if (DIRECTORIES.includes(tag)) for (let next = at; next < at + length; next += 4) directories.add(tiff.long(next));
    }
    directories.add(tiff.long(tiff.end(directory)));
  }
  return patches.apply();
}

function blankDirectory(tiff: Tiff, directory: number, patches: Patches): void {
  if (directory === 0) return;
  for (const { at, length } of tiff.entries(directory)) if (length > 4) patches.blank(at, length);
  patches.blank(directory, tiff.end(directory) - directory);
}
