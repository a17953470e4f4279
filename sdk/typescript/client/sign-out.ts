/** Removes a user from the device. The user's own sign-out, one in another tab, a revocation and a ban all end here. */
import type { Command } from "./calls.ts";
import type { Driver } from "./driver.ts";
import type { Owner } from "./owner.ts";
import type { State } from "./state.ts";
import type { SignOutReason, SignOutResult } from "./types.ts";

export class SignOut {
  /** Set from the start of the sign-out. */
  declare result: Promise<SignOutResult> | undefined;
  readonly #state: State;
  readonly #driver: Driver;
  readonly #owner: Owner;

  constructor(state: State, driver: Driver, owner: Owner) {
    this.#state = state;
    this.#driver = driver;
    this.#owner = owner;
  }

  async countUnsent(): Promise<number> {
    // The store can lag behind this tab's outbox in both directions.
    await this.#driver.durable().catch(() => {});
    return new Set([...(await this.#owner.holdings()).unsent, ...this.#ownUnsent()]).size;
  }

  /** The user has asked for it. The server gets `timeoutMs` to remove the push registrations. */
  request(timeoutMs: number): Promise<SignOutResult> {
    this.result ??= this.#run("user", timeoutMs);
    return this.result;
  }

  /** The server or another tab has decided it. */
  follow(reason: SignOutReason): void {
    if (this.result) return;
    this.result = this.#run(reason, 0);
    this.result.catch((error) => console.error("chatcells: failed to remove the user's data:", error));
    this.#stop(reason);
  }

  /** The data goes first, because the user may close the tab while the server is not responding. */
  async #run(reason: SignOutReason, timeoutMs: number): Promise<SignOutResult> {
    const { outbox } = this.#state;
    const own = this.#ownUnsent();
    const purged = this.#owner.purge(reason, this.#driver.seal());
    outbox.discardAll(new Error(`the message was discarded: ${this.#state.session.signOutMessage(reason)}`));
    try {
      const { unsent, registrations } = await purged;
      const pushRemoved = reason === "revoked" || (await this.#unregister(registrations, timeoutMs));
      return { discarded: new Set([...unsent, ...own]).size, pushRemoved };
    } finally {
      this.#stop(reason);
    }
  }

  #stop(reason: SignOutReason): void {
    this.#driver.closed = true;
    this.#state.session.signOut(reason);
    this.#driver.run();
  }

  #ownUnsent(): string[] {
    return this.#state.outbox.all().flatMap(({ mid, cseq }) => (cseq ? [] : [mid]));
  }

  /** Returns whether the server has confirmed it in time. */
  async #unregister(registrations: readonly Command[], timeoutMs: number): Promise<boolean> {
    if (globalThis.navigator?.onLine === false) return false;
    const removed = import("./unregister.ts").then(({ unregister }) => unregister(this.#state, this.#driver, registrations));
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<boolean>((resolve) => {
      if (timeoutMs < Infinity) timer = setTimeout(resolve, timeoutMs, false);
    });
    return Promise.race([removed.catch(() => false), late]).finally(() => clearTimeout(timer));
  }
}
