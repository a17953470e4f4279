/** One user's data in a store, across all tabs: what a sign-out counts and removes, and how the other tabs learn of it. */
import type { Command } from "./calls.ts";
import type { SignOutReason, Store } from "./types.ts";
import type { Stored } from "./writes.ts";

/** What the user's slots hold, including those of closed tabs. */
export interface Holdings {
  /** The `mid` of each write that the server has not confirmed. */
  readonly unsent: readonly string[];
  /** The latest `push.reg` of each device. */
  readonly registrations: readonly Command[];
}

/** By lock name, where there are no Web Locks. */
const purges = new Map<string, Promise<unknown>>();

export class Owner {
  readonly #lock: string;
  readonly #store: Store;
  readonly #id: string;
  readonly #slot: number;
  readonly #channel: BroadcastChannel | undefined;
  #signedOut: SignOutReason | undefined;
  #listener: ((reason: SignOutReason) => void) | undefined;

  /** `id` starts each of the user's keys. `isShared`: other tabs can have the same database open. */
  constructor(store: Store, { database, id, slot, isShared }: { database: string; id: string; slot: number; isShared: boolean }) {
    this.#lock = `${database}/${id}/purge`;
    this.#store = store;
    this.#id = id;
    this.#slot = slot;
    this.#channel = isShared && globalThis.BroadcastChannel ? new BroadcastChannel(`${database}/${id}`) : undefined;
    this.#channel?.addEventListener("message", ({ data }: MessageEvent<SignOutReason>) => {
      this.#signedOut = data;
      this.#listener?.(data);
    });
  }

  /** Calls `listener` when another tab signs the user out, and at once if one has done so while this one was loading. */
  onSignOut(listener: (reason: SignOutReason) => void): void {
    this.#listener = listener;
    if (this.#signedOut) listener(this.#signedOut);
  }

  /** Runs `read` when no purge is in progress. A client that loaded what is then removed would keep a cursor without its messages. */
  async load<T>(read: () => Promise<T>): Promise<T> {
    if (globalThis.navigator?.locks) return navigator.locks.request(this.#lock, read);
    await purges.get(this.#lock);
    return read();
  }

  async holdings(): Promise<Holdings> {
    return holdingsOf(await this.#entries());
  }

  /**
   * Signs the other tabs out, and removes the user's data once this tab's last write has ended.
   *
   * A tab that follows another one removes only its own slot, because the user may have signed in again by then.
   */
  purge(reason: SignOutReason, lastWrite: Promise<void>): Promise<Holdings> {
    const isFollowing = this.#signedOut !== undefined;
    const work = async (): Promise<Holdings> => {
      if (!isFollowing) this.#channel?.postMessage(reason);
      await lastWrite;
      const entries = isFollowing ? await this.#store.list(`${this.#id}/${this.#slot}/`) : await this.#entries();
      await this.#store.write(entries.map(([key]) => [key, undefined]));
      return holdingsOf(entries);
    };
    if (globalThis.navigator?.locks) return navigator.locks.request(this.#lock, work);
    const purged = work();
    const forget = (): boolean => purges.get(this.#lock) === ended && purges.delete(this.#lock);
    const ended: Promise<boolean> = purged.then(forget, forget);
    purges.set(this.#lock, ended);
    return purged;
  }

  close(): void {
    this.#channel?.close();
  }

  /** An application's own store can hold other keys too. */
  async #entries(): Promise<[key: string, value: unknown][]> {
    return (await this.#store.list(`${this.#id}/`)).filter(([key]) => /^[^/]*\/\d+\//.test(key));
  }
}

function holdingsOf(entries: readonly [key: string, value: unknown][]): Holdings {
  const values = (kind: string): unknown[] => entries.filter(([key]) => key.split("/")[2] === kind).map(([, value]) => value);
  return {
    unsent: ([...values("o"), ...values("w")] as Stored[]).flatMap((entry) => ("isCancelled" in entry || entry.cseq ? [] : [entry.mid])),
    registrations: values("push") as Command[],
  };
}
