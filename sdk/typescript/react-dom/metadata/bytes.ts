/** Reads and overwrites parts of a file. A `DataView` throws on a read past its end, which is how the parsers notice damage. */

export type Bytes = Uint8Array<ArrayBuffer>;

/** Replaces an XMP block whose length must stay, followed by spaces. */
export const EMPTY_XMP = ascii('<x:xmpmeta xmlns:x="adobe:ns:meta/"/>');
export const SPACE = 0x20;

/** Replaces as many bytes as it has, so every offset in the file stays valid. */
interface Patch {
  readonly at: number;
  readonly bytes: Bytes;
}

export async function bytesOf(file: Blob, start = 0, end = file.size): Promise<Bytes> {
  return new Uint8Array(await file.slice(start, end).arrayBuffer());
}

export function viewOf(bytes: Bytes): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** One character for each byte. */
export function text(bytes: Bytes, at: number, length: number): string {
  return String.fromCharCode(...bytes.subarray(at, at + length));
}

export function ascii(characters: string): Bytes {
  return Uint8Array.from(characters, (character) => character.charCodeAt(0));
}

export function expect(holds: boolean, what: string): asserts holds {
  if (!holds) throw new Error(`expected ${what}`);
}

/** Collects the patches of one file. A large video is never held in memory. */
export class Patches {
  readonly #file: Blob;
  readonly #patches: Patch[] = [];
  /** Bounds the memory that a damaged file can claim. */
  #room: number;

  constructor(file: Blob) {
    this.#file = file;
    this.#room = file.size;
  }

  /** Overwrites `length` bytes with `start`, if that fits, and then with `fill`. */
  blank(at: number, length: number, start: Bytes = new Uint8Array(), fill = 0): void {
    this.#room -= length;
    expect(at + length <= this.#file.size && this.#room >= 0, "metadata within the file");
    const bytes = new Uint8Array(length).fill(fill);
    if (start.length <= length) bytes.set(start);
    this.#patches.push({ at, bytes });
  }

  apply(): BlobPart[] {
    const parts: BlobPart[] = [];
    let done = 0;
    for (const { at, bytes } of this.#patches.sort((a, b) => a.at - b.at)) {
      if (at > done) parts.push(this.#file.slice(done, at));
      parts.push(bytes.subarray(Math.max(0, done - at)));
      done = Math.max(done, at + bytes.length);
    }
    return [...parts, this.#file.slice(done)];
  }
}
