/**
 * Several tabs of one browser: each is a device of its own, with its own part of the store, from a small pool. The first free slot is taken,
 * with all that is kept there; and the outbox of a tab that closes goes to one that is open.
 */
import { COPY_KEY, type Copy } from "./copies.ts";
import type { Store } from "./types.ts";
import { uuid } from "./uuid.ts";
import { BYTES_KEY, ENTRY_KEYS, entryKey, interleave, queueOf, type Stored } from "./writes.ts";

/** Below the 32 devices that a user may have. */
const SLOTS_MAX = 16;

type Records = [key: string, value: unknown][];

export class Slot {
  declare readonly number: number;
  readonly #store: Store;
  /** Starts the names of the user's locks. */
  readonly #name: string;
  /** Starts the user's keys. */
  readonly #owner: string;
  readonly #unlock: () => void;
  readonly #released = new AbortController();
  #listener: (() => void) | undefined;
  #hasMissedClose = false;

  private constructor(store: Store, database: string, owner: string, number: number, unlock: () => void) {
    this.#store = store;
    this.#name = `${database}/${owner}`;
    this.#owner = owner;
    this.number = number;
    this.#unlock = unlock;
  }

  /** Without locks (pages without HTTPS) there is none: all use the first one's entries, and the latest tab takes them over. */
  static async take(store: Store, database: string, owner: string): Promise<Slot | undefined> {
    if (!globalThis.navigator?.locks) return undefined;
    for (let number = 0; number < SLOTS_MAX; number++) {
      const unlock = await lock(`${database}/${owner}/${number}`);
      if (unlock) return new Slot(store, database, owner, number, unlock);
    }
    throw new Error(`the chat is open in ${SLOTS_MAX} tabs`);
  }

  /**
   * Shows the other tabs that this one is open, and watches them. Each holds a lock of its own, which the others wait for. They do not wait
   * for its slot, because a suspended tab would get that lock and never release it.
   */
  async meetTabs(): Promise<void> {
    const { signal } = this.#released;
    const prefix = `${this.#name}/tab/`;
    const own = prefix + uuid(Date.now());
    const watch = (tab: string): void => void navigator.locks.request(tab, { mode: "shared", signal }, () => this.#tabClosed()).catch(() => {});
    const unlock = await lock(own);
    const channel = new BroadcastChannel(prefix);
    channel.onmessage = ({ data }: MessageEvent<string>) => watch(data);
    channel.postMessage(own);
    signal.addEventListener("abort", () => {
      channel.close();
      unlock?.();
    });
    const { held = [] } = await navigator.locks.query();
    for (const { name } of held) if (name?.startsWith(prefix) && name !== own) watch(name);
  }

  /** Calls `listener` whenever another tab has closed, and at once if one has done so while this one was loading. */
  onTabClosed(listener: () => void): void {
    this.#listener = listener;
    if (this.#hasMissedClose) listener();
  }

  /**
   * Moves the outboxes of closed tabs into this slot, behind the place `last`. Returns their records, in the order in which they were written.
   * Their IDs stay, so a write that had arrived is not applied twice. Their copies come too, as doubtful ones: this tab may be past a deletion.
   */
  async takeLeftovers(last: number): Promise<Records> {
    const unlocks: (() => void)[] = [];
    try {
      const [removed, queues, others]: [string[], Stored[][], Records] = [[], [], []];
      for (let number = 0; number < SLOTS_MAX; number++) {
        if (number === this.number || !(await this.#list(number, [...ENTRY_KEYS, COPY_KEY])).length) continue;
        const unlock = await lock(`${this.#name}/${number}`);
        if (!unlock) continue;
        unlocks.push(unlock);
        const records = await this.#list(number, [...ENTRY_KEYS, BYTES_KEY, COPY_KEY]);
        removed.push(...records.map(([key]) => `${this.#owner}/${number}/${key}`));
        for (const [key, value] of records) {
          if (key.startsWith(BYTES_KEY)) others.push([key, value]);
          if (key.startsWith(COPY_KEY)) others.push([key, { ...(value as Copy), isDoubtful: true }]);
        }
        // What the server confirmed comes by itself.
        queues.push(queueOf(records).filter((entry) => "isCancelled" in entry || !entry.cseq));
      }
      const moved: Records = [...others, ...queues.reduce(interleave<Stored>, []).map((entry, at): Records[number] => [entryKey(entry), { ...entry, n: last + 1 + at }])];
      const own = `${this.#owner}/${this.number}/`;
      if (removed.length) await this.#store.write([...removed.map((key): Records[number] => [key, undefined]), ...moved.map(([key, value]): Records[number] => [own + key, value])]);
      return moved;
    } finally {
      for (const unlock of unlocks) unlock();
    }
  }

  /** The slot goes first, so that it is free when the other tabs look. */
  release(): void {
    this.#unlock();
    this.#released.abort();
  }

  #tabClosed(): void {
    this.#hasMissedClose = true;
    this.#listener?.();
  }

  async #list(number: number, kinds: readonly string[]): Promise<Records> {
    const prefix = `${this.#owner}/${number}/`;
    const lists = await Promise.all(kinds.map((kind) => this.#store.list(prefix + kind)));
    return lists.flat().map(([key, value]) => [key.slice(prefix.length), value]);
  }
}

/** Held until it is released or the tab is gone; undefined when another tab has it. */
function lock(name: string): Promise<(() => void) | undefined> {
  return new Promise((resolve, reject) => {
    const hold = (lock: Lock | null) => (lock ? new Promise<void>((release) => resolve(release)) : resolve(undefined));
    navigator.locks.request(name, { ifAvailable: true }, hold).catch(reject);
  });
}
