/** Refuses a file that is too large when it is chosen. The cluster reports its limit only in a refusal, so it is asked about any file that may exceed it. */
import type { ChatClient } from "../client/types.ts";
import { oversizeError, sizeLimitIn } from "./failure.ts";
import type { UiStorage } from "./storage.ts";

const KEY = "file-limit/";
/** The default of `files.sizeMax`. */
const USUAL_LEN_MAX = 25 * 1024 * 1024;

export class FileLimit {
  readonly #chat: ChatClient;
  readonly #storage: UiStorage;

  constructor(chat: ChatClient, storage: UiStorage) {
    this.#chat = chat;
    this.#storage = storage;
  }

  /** Rejects with the refusal. Offline, the last limit that the cluster has reported applies, or else the default. */
  async check(place: string, file: Blob): Promise<void> {
    for (const { error } of this.#chat.failed()) this.#learn(error);
    const limit = Number(this.#storage.read(KEY) ?? USUAL_LEN_MAX);
    if (file.size <= limit) return;
    if (this.#chat.connection.state !== "live") throw oversizeError(file.size, limit);
    // The first progress follows the reservation, and precedes the first byte.
    const probe = new AbortController();
    await this.#chat.upload(place, file, { signal: probe.signal, onProgress: () => probe.abort() }).catch((error: Error) => {
      this.#learn(error.message);
      if (!probe.signal.aborted) throw error;
    });
    this.#storage.write(KEY, String(file.size));
  }

  #learn(message = ""): void {
    const limit = sizeLimitIn(message);
    if (limit !== undefined) this.#storage.write(KEY, String(limit));
  }
}
