/** The boxes of the ISO base media file format, which MP4, QuickTime, HEIC and AVIF share. */
import { type Bytes, expect, text, viewOf } from "./bytes.ts";

export const HEADER_LEN_MAX = 16;

export interface Header {
  readonly type: string;
  readonly headerLength: number;
  readonly length: number;
}

/** `room`: the bytes from here to the end of the parent, all of which a box of size 0 takes. */
export function headerOf(bytes: Bytes, room: number): Header {
  const view = viewOf(bytes);
  const size = view.getUint32(0);
  const [headerLength, length] = size === 1 ? [16, Number(view.getBigUint64(8))] : [8, size || room];
  expect(length >= headerLength && length <= room, "a complete box");
  return { type: text(bytes, 4, 4), headerLength, length };
}

/** A box whose content is in memory. */
export class Box {
  readonly type: string;
  /** Where it starts in the file. */
  readonly at: number;
  readonly headerLength: number;
  readonly content: Bytes;
  readonly view: DataView;

  constructor(bytes: Bytes, at: number) {
    const { type, headerLength, length } = headerOf(bytes, bytes.length);
    this.type = type;
    this.at = at;
    this.headerLength = headerLength;
    this.content = bytes.subarray(headerLength, length);
    this.view = viewOf(this.content);
  }

  get length(): number {
    return this.headerLength + this.content.length;
  }

  /** `skip`: the length of the fields that precede them. */
  children(skip = 0): Box[] {
    const boxes: Box[] = [];
    // QuickTime may end a list with four zero bytes.
    for (let at = skip; at + 8 <= this.content.length; ) {
      const box = new Box(this.content.subarray(at), this.at + this.headerLength + at);
      boxes.push(box);
      at += box.length;
    }
    return boxes;
  }

  child(type: string, skip = 0): Box | undefined {
    return this.children(skip).find((box) => box.type === type);
  }

  /** A big-endian number of 0 to 8 bytes. */
  number(at: number, length: number): number {
    let value = 0;
    for (let index = 0; index < length; index++) value = value * 256 + this.view.getUint8(at + index);
    return value;
  }
}
