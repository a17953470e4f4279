/** The uploads that no message is going to use. Each occupies one of the user's 32 slots in its conversation until the server is told. */
import type { Effects } from "./effects.ts";
import type { Reservation } from "./writes.ts";

/** In the store, it is followed by the file's ID, and the value is the conversation's. */
const KEY = "r/";

export class Releases {
  /** The conversation of each file. */
  readonly due = new Map<string, string>();
  readonly #effects: Effects;

  constructor(effects: Effects) {
    this.#effects = effects;
  }

  restore(records: readonly (readonly [key: string, value: unknown])[]): void {
    for (const [key, conv] of records) if (key.startsWith(KEY)) this.due.set(key.slice(KEY.length), conv as string);
  }

  /** This is harmless for a file that a message has got after all. */
  add({ conv, file }: Pick<Reservation, "conv" | "file">): void {
    this.due.set(file, conv);
    this.#effects.write(KEY + file, conv);
  }

  done(file: string): void {
    this.due.delete(file);
    this.#effects.write(KEY + file, undefined);
  }
}
