/** The bytes of an upload, as a request body that streams. */
import type { FileContent } from "./models.ts";

export interface Upload {
  readonly size: number;
  /** False if `chunks` works only once. */
  readonly repeatable: boolean;
  chunks(): AsyncIterable<Uint8Array>;
}

/** Wraps an error of the caller's content, which is passed on unchanged and is never retried. */
export class ContentError extends Error {}

export function upload(content: FileContent, given: number | undefined): Upload {
  const known = content instanceof Uint8Array ? content.byteLength : content instanceof Blob ? content.size : undefined;
  if (known === undefined && !(Symbol.asyncIterator in Object(content))) throw new TypeError("content must be a Uint8Array, a Blob or a stream of bytes");
  const size = given ?? known;
  if (size === undefined || !Number.isSafeInteger(size)) throw new TypeError("pass size, because the content is not a Uint8Array or a Blob");
  if (known !== undefined && known !== size) throw new RangeError(`size is ${size}, but the content has ${known} bytes`);
  return { size, repeatable: known !== undefined, chunks: () => counted(content, size) };
}

async function* counted(content: FileContent, size: number): AsyncGenerator<Uint8Array, void> {
  const source = content instanceof Uint8Array ? [content] : content instanceof Blob ? (content.stream() as unknown as AsyncIterable<Uint8Array>) : content;
  let seen = 0;
  try {
    for await (const chunk of source) {
      if (!(chunk instanceof Uint8Array)) throw new TypeError("the content must yield bytes, not text or objects");
      seen += chunk.byteLength;
      if (seen > size) throw new RangeError(`size is ${size}, but the content has more bytes`);
      yield chunk;
    }
    if (seen < size) throw new RangeError(`size is ${size}, but the content has ${seen} bytes`);
  } catch (cause) {
    throw new ContentError("failed to read the content", { cause });
  }
}
