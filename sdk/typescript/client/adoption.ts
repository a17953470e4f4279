/**
 * Takes over the outboxes of tabs that close.
 *
 * It waits for a live connection, so that a tab that reloads during an outage finds its own writes again. This tab's writes wait too, because
 * the adopted ones may be older.
 */
import type { Driver } from "./driver.ts";
import type { Owner } from "./owner.ts";
import type { Slot } from "./slots.ts";
import type { State } from "./state.ts";

export class Adoption {
  /** Set while one is in progress. */
  declare running: Promise<void> | undefined;
  readonly #state: State;
  readonly #driver: Driver;
  readonly #owner: Owner;
  readonly #slot: Slot;
  #isDue = false;

  constructor(state: State, driver: Driver, owner: Owner, slot: Slot) {
    this.#state = state;
    this.#driver = driver;
    this.#owner = owner;
    this.#slot = slot;
    slot.onTabClosed(() => {
      this.#isDue = state.outbox.isPaused = true;
      this.check();
    });
  }

  /** Call this after every update. */
  check(): void {
    if (!this.#isDue || this.running || this.#state.session.connection.state !== "live") return;
    this.#isDue = false;
    this.running = this.#adopt();
  }

  async #adopt(): Promise<void> {
    const { outbox } = this.#state;
    const move = async (): Promise<void> => {
      const records = this.#driver.isSealed ? [] : await this.#slot.takeLeftovers(outbox.newest);
      // A sign-out may have begun meanwhile. Its purge follows.
      if (records.length && !this.#driver.isSealed) outbox.restore(records);
    };
    await this.#owner.load(move).catch((error) => console.warn("chatcells: failed to take over the outbox of a closed tab:", error));
    this.running = undefined;
    outbox.isPaused = this.#isDue;
    this.#driver.run();
    this.check();
  }
}
