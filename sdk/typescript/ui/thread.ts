/** A message and all that answer it. */
import type { ClientMessage } from "../client/types.ts";
import { MessageSource } from "./message-source.ts";
import type { Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";

export class ThreadSource extends MessageSource {
  /** Some older replies may be missing, because old history cannot be read. */
  isIncomplete = false;
  readonly #models: ChatModels;
  readonly #root: number;
  /** The `cseq` of each reply that the server has found. */
  #found: readonly number[] | undefined;

  constructor(models: ChatModels, place: string, root: number) {
    super(place, root);
    this.#models = models;
    this.#root = root;
  }

  /** The number of replies. `undefined` until the server has answered. */
  get count(): number | undefined {
    return this.#found && this.messages.filter(({ cseq }) => cseq !== this.#root).length;
  }

  listen(changed: () => void): Stop {
    const { chat, messages } = this.#models;
    const ending = new AbortController();
    const load = (): void => void this.#load(ending.signal).then(() => ending.signal.aborted || changed());
    const stops = [messages.listen(changed), chat.listen(({ kind }) => kind === "connection" && chat.connection.state === "live" && load())];
    load();
    return () => {
      ending.abort();
      for (const stop of stops) stop();
    };
  }

  refresh(): void {
    const [store, newest] = [this.#models.messages, this.#models.chat.messages(this.place)];
    const older = (this.#found ?? []).filter((cseq) => cseq < (newest[0]?.cseq ?? Infinity)).flatMap((cseq) => store.readable(this.place, cseq) ?? []);
    const root = store.find(this.place, this.#root);
    this.messages = [...(root ? [root] : []), ...older, ...newest.filter(({ re, deleted }) => re === this.#root && !deleted)];
  }

  override quoted(cseq: number): ClientMessage | undefined {
    return this.#models.messages.find(this.place, cseq);
  }

  /** Finds the replies that are older than the client's messages. */
  async #load(signal: AbortSignal): Promise<void> {
    try {
      const replies = await this.#models.chat.thread(this.place, this.#root, { signal });
      this.#models.messages.add(replies);
      [this.#found, this.isIncomplete, this.error] = [replies.map(({ cseq }) => cseq), !!replies.incomplete, undefined];
    } catch (error) {
      if (!signal.aborted) this.error = error;
    }
  }
}
