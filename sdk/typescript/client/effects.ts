/** What a step leaves to be done by others: entries for the store, and changes that listeners are told of. */
import type { ClientMessage, Update } from "./types.ts";

export class Effects {
  /** By key; `undefined` removes. Everything in here is written at once, so it is consistent at any time. */
  readonly writes = new Map<string, unknown>();
  readonly #changes = new Map<string, Update>();
  /** Hears of a change at once: whatever was made from the state before is out of date. */
  readonly #outdated: (change: Update) => void;

  constructor(outdated: (change: Update) => void) {
    this.#outdated = outdated;
  }

  write(key: string, value: unknown): void {
    this.writes.set(key, value);
  }

  /** The same change is told once for each step. No signal is the same as another. */
  tell(change: Update): void {
    this.#outdated(change);
    const { kind, mid, to = mid, conv = to, message, cseq } = change as { kind: string; mid?: string; to?: string; conv?: string; message?: ClientMessage; cseq?: number };
    this.#changes.set(`${kind} ${conv} ${kind === "signal" ? this.#changes.size : (message?.cseq ?? cseq)}`, change);
  }

  changes(): readonly Update[] {
    const changes = [...this.#changes.values()];
    this.#changes.clear();
    return changes;
  }
}
