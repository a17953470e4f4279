/** A message that is written piece by piece. */
import type { ServerClient } from "./client.ts";
import { Conflict } from "./errors.ts";
import type { CallOptions, NewStream, Sent } from "./models.ts";

/** The first half of a surrogate pair, whose second half the next piece brings. */
const HALF_CHARACTER = /[\ud800-\udbff]$/;

export function placeholder(body: NewStream["body"] = {}): object {
  if (typeof body !== "object" || body === null || Array.isArray(body)) throw new TypeError("the body of a stream must be an object, whose text the stream replaces");
  return { text: "", ...body };
}

/** The result of `ServerClient.openStream`. Call `finish` in a `finally` block, or the message stays `streaming` for five minutes. */
export class MessageStream {
  /** The response to the placeholder, with its `conv` and `cseq`. */
  readonly sent: Sent;
  readonly #client: ServerClient;
  readonly #body: object;
  readonly #signal: AbortSignal | undefined;
  #text = "";
  /** The bytes that the server is known to have. */
  #at = 0;
  #isLive = true;
  #isFinished = false;
  /** Settles after the last write, and never rejects. */
  #writes: Promise<unknown> = Promise.resolve();

  constructor(client: ServerClient, sent: Sent, body: object, signal: AbortSignal | undefined) {
    this.sent = sent;
    this.#client = client;
    this.#body = body;
    this.#signal = signal;
  }

  /** Everything that was written. */
  get text(): string {
    return this.#text;
  }

  /**
   * Shows the next piece to the connected readers, and resends whatever the server has lost in a failover. Pieces that are written while
   * a request is in flight share the next one.
   *
   * Resolves to false if an edit or five minutes of silence have ended the stream, and throws `NotFound` after a deletion. The piece is
   * part of `text` in any case, also after an error, so do not write it again.
   */
  async write(text: string): Promise<boolean> {
    if (this.#isFinished) throw new TypeError("the stream is finished");
    if (typeof text !== "string") throw new TypeError(`a stream takes text, not ${typeof text}`);
    this.#text += text;
    const written = this.#writes.then(() => this.#sendUnsent());
    this.#writes = written.catch(() => {});
    return written;
  }

  /** Stores this body, or the placeholder with the whole `text`, and causes the push notification. It works after an abort too. */
  async finish(body?: unknown, options?: CallOptions): Promise<{ rev: number }> {
    this.#isFinished = true;
    await this.#writes;
    // The server refuses lone surrogates, and encoding replaces them.
    return this.#client.editMessage(this.sent.conv, this.sent.cseq, body ?? { ...this.#body, text: Buffer.from(this.#text).toString() }, options);
  }

  async #sendUnsent(): Promise<boolean> {
    const bytes = Buffer.from(this.#text.replace(HALF_CHARACTER, ""));
    while (this.#isLive && this.#at < bytes.length) {
      try {
        await this.#client.sendDelta(this.sent.conv, this.sent.cseq, { at: this.#at, text: bytes.toString("utf8", this.#at) }, { signal: this.#signal });
        this.#at = bytes.length;
      } catch (error) {
        if (!(error instanceof Conflict)) throw error;
        const { at } = error.problem;
        if (at === undefined) this.#isLive = false;
        else if (at < this.#at) this.#at = at;
        else throw error;
      }
    }
    return this.#isLive;
  }
}
