/** The users whom this user has blocked. A summary names only those with a conversation, so the list is fetched after each snapshot. */
import type { Effects } from "./effects.ts";

/** In the store, under `own/`: `user:NAME` for each blocked user, and this key while the list is complete. */
const COMPLETE = "blocks";
const USER = "user:";

export class Blocks {
  /** Counts what can outdate a response. Read it before the first page, and pass it to {@link fetched}. */
  version = 0;
  isComplete = false;
  readonly #effects: Effects;
  readonly #changed: (user: string) => void;
  readonly #users = new Set<string>();
  #list: readonly string[] | undefined;

  constructor(effects: Effects, changed: (user: string) => void) {
    this.#effects = effects;
    this.#changed = changed;
  }

  /** Loads an entry of the store. */
  restore(key: string): void {
    if (key === COMPLETE) this.isComplete = true;
    if (key.startsWith(USER)) this.#users.add(key.slice(USER.length));
  }

  has(user: string | undefined): boolean {
    return user !== undefined && this.#users.has(user);
  }

  /** Sorted. The same array until it changes. */
  list(): readonly string[] {
    this.#list ??= [...this.#users].sort();
    return this.#list;
  }

  set(user: string, on: boolean): void {
    if (on === this.has(user)) return;
    if (on) this.#users.add(user);
    else this.#users.delete(user);
    this.#list = undefined;
    this.#effects.write(`own/${USER}${user}`, on || undefined);
    this.#changed(user);
  }

  /** Applies a `block` event. */
  observe(user: string, on: boolean): void {
    this.version++;
    this.set(user, on);
  }

  invalidate(): void {
    this.version++;
    this.#setComplete(false);
  }

  /** Applies all pages of `blocks`. If an event has arrived meanwhile, they may predate it, and the list stays incomplete. */
  fetched(users: readonly string[], version: number): void {
    if (version !== this.version) return;
    const blocked = new Set(users);
    for (const user of [...this.#users, ...users]) this.set(user, blocked.has(user));
    this.#setComplete(true);
  }

  #setComplete(isComplete: boolean): void {
    this.isComplete = isComplete;
    this.#effects.write(`own/${COMPLETE}`, isComplete || undefined);
  }
}
