/** Who types and who is online: nothing of it is kept. */
import type { Command } from "./calls.ts";
import type { Clock } from "./clock.ts";
import type { Effects } from "./effects.ts";
import type { Presence } from "./frames.ts";
import type { Link } from "./link.ts";

/** Somebody who says nothing for so long has stopped typing. */
const TYPING_MS = 6000;
/** And says it so often. */
const TYPING_EVERY_MS = 3000;
const WATCHED_MAX = 200;
/** After a refusal that names no time. */
const WATCH_AGAIN_MS = 1000;

export class Company {
  #watched: readonly string[] = [];
  /** When the server is to be told whom. */
  #watchAt = Infinity;
  readonly #clock: Clock;
  readonly #effects: Effects;
  /** By conversation, who types until when. */
  readonly #typing = new Map<string, Map<string, number>>();
  /** The results of {@link whoTypes}, each kept until it changes. */
  readonly #typists = new Map<string, readonly string[]>();
  readonly #told = new Map<string, number>();
  #present = new Map<string, { readonly online: boolean; readonly seen?: number }>();

  constructor(clock: Clock, effects: Effects) {
    this.#clock = clock;
    this.#effects = effects;
  }

  /** The frame that says that this user types, if it is time to say it. */
  typing(conv: string): Command | undefined {
    const now = this.#clock.now();
    if (now - (this.#told.get(conv) ?? -Infinity) < TYPING_EVERY_MS) return undefined;
    this.#told.set(conv, now);
    return { t: "typing", conv };
  }

  /** What one has sent is typed no more; the next key is told at once. */
  sent(conv: string): void {
    this.#told.delete(conv);
  }

  types(conv: string, user: string): void {
    const users = this.#typing.get(conv) ?? new Map<string, number>();
    if (!users.has(user)) this.#typists.set(conv, [...users.keys(), user]);
    this.#typing.set(conv, users.set(user, this.#clock.now() + TYPING_MS));
    this.#effects.tell({ kind: "typing", conv });
  }

  /** A message has come from there. */
  typed(conv: string, user: string): void {
    const users = this.#typing.get(conv);
    if (!users?.delete(user)) return;
    if (users.size) this.#typists.set(conv, [...users.keys()]);
    else this.#typists.delete(conv);
    this.#effects.tell({ kind: "typing", conv });
  }

  whoTypes(conv: string): readonly string[] | undefined {
    return this.#typists.get(conv);
  }

  present(users: readonly Presence[]): void {
    for (const { user, on, seen } of users) {
      const before = this.#present.get(user);
      const isSame = before && before.online === on && before.seen === (seen ?? undefined);
      if (!isSame) this.#present.set(user, { online: on, ...(seen != null && { seen }) });
    }
    this.#effects.tell({ kind: "presence" });
  }

  presence(user: string): { readonly online: boolean; readonly seen?: number } | undefined {
    return this.#present.get(user);
  }

  watch(users: readonly string[]): void {
    const wanted = users.slice(0, WATCHED_MAX);
    if (wanted.join("\n") === this.#watched.join("\n")) return;
    this.#watched = wanted;
    this.#watchAt = 0;
    const present = new Map([...this.#present].filter(([user]) => wanted.includes(user)));
    if (present.size < this.#present.size) this.#effects.tell({ kind: "presence" });
    this.#present = present;
  }

  send(link: Link): void {
    if (this.#watchAt > this.#clock.now() || link.room <= 0) return;
    this.#watchAt = Infinity;
    // A server that does not know it says so, and nobody's presence is known.
    link.ask({ t: "watch", users: this.#watched }, (answer) => {
      if (answer.t === "err" && answer.temp) this.#watchAt = this.#clock.now() + (answer.retry_ms || WATCH_AGAIN_MS);
    });
  }

  /** Without a connection nothing is known. */
  lost(): void {
    for (const [conv] of this.#typing) this.#effects.tell({ kind: "typing", conv });
    if (this.#present.size) this.#effects.tell({ kind: "presence" });
    this.#typing.clear();
    this.#typists.clear();
    this.#present.clear();
    this.#told.clear();
    this.#watchAt = this.#watched.length ? 0 : Infinity;
  }

  expire(): void {
    const now = this.#clock.now();
    for (const [conv, users] of this.#typing) {
      for (const [user, until] of users) if (until <= now) this.typed(conv, user);
      if (!users.size) this.#typing.delete(conv);
    }
  }

  deadline(): number {
    // What is due already waits for a connection, or for room in it.
    const watchAt = this.#watchAt > this.#clock.now() ? this.#watchAt : Infinity;
    return Math.min(watchAt, ...[...this.#typing.values()].flatMap((users) => [...users.values()]));
  }
}
