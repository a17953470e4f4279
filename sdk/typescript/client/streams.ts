/** The text of the messages that are being streamed. It stays in memory: a new session gets it again from its beginning. */
import type { Delta } from "./frames.ts";
import type { Placed } from "./messages.ts";

/** The oldest is dropped, and its message waits for its final text. */
const STREAMS_MAX = 256;

interface Stream {
  readonly text: string;
  /** The length of `text` in UTF-8. */
  readonly bytes: number;
  /** The latest result of {@link Streams.apply}, and what it was made of. */
  shown?: { readonly of: Placed; readonly message: Placed };
}

export class Streams {
  readonly #streams = new Map<string, Stream>();

  /** Takes a piece, which may precede its message or overlap earlier pieces. Returns whether the text has changed. */
  take({ conv, cseq, at, text: piece }: Delta): boolean {
    const key = `${conv} ${cseq}`;
    const { text: before = "", bytes = 0 } = this.#streams.get(key) ?? {};
    const start = at === bytes ? before : prefix(before, at);
    // After a gap, only the final edit has the rest.
    if (start === undefined || before.startsWith(start + piece)) return false;
    this.#streams.delete(key);
    const [oldest] = this.#streams.set(key, { text: start + piece, bytes: at + byteLength(piece) }).keys();
    if (oldest && this.#streams.size > STREAMS_MAX) this.#streams.delete(oldest);
    return true;
  }

  /** The message with its text so far. It is the same object until either changes. */
  apply(conv: string, message: Placed): Placed {
    const stream = message.streaming && this.#streams.get(`${conv} ${message.cseq}`);
    if (!stream) return message;
    if (stream.shown?.of !== message) {
      const { body } = message;
      const hasFields = typeof body === "object" && body !== null && !Array.isArray(body);
      stream.shown = { of: message, message: { ...message, body: hasFields ? { ...body, text: stream.text } : stream.text } };
    }
    return stream.shown.message;
  }

  end(conv: string, cseq: number): void {
    this.#streams.delete(`${conv} ${cseq}`);
  }

  clear(): void {
    this.#streams.clear();
  }
}

/** The start of a text that has this many bytes in UTF-8, if it has one. */
function prefix(text: string, bytes: number): string | undefined {
  let [end, left] = [0, bytes];
  for (const character of text) {
    if (left <= 0) break;
    left -= byteLength(character);
    end += character.length;
  }
  return left === 0 ? text.slice(0, end) : undefined;
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}
