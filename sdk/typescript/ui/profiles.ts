/**
 * Display names and avatars. A lookup answers at once from the cache, and queues a request if the entry is missing or old.
 *
 * No event announces a changed profile, so look up what is shown again from time to time.
 */
import type { ChatClient, Profile } from "../client/types.ts";
import { isUserId } from "./people-match.ts";

/** How long a changed profile can stay unnoticed, plus the time between two lookups. */
const FRESH_MS = 5 * 60_000;
/** The pause after a failed request. */
const RETRY_MS = 30_000;
const LOAD_TIME_MAX_MS = 1000;
/** Twice the largest member list. */
const CACHED_MAX = 20_000;
/** What the next start, also an offline one, begins with. */
const STORED_MAX = 500;

export type StoredProfiles = readonly (readonly [user: string, name: string | null | undefined, avatar: string | null | undefined])[];

export interface CachedProfile {
  readonly name?: string | undefined;
  readonly avatar?: string | undefined;
}

interface Entry extends CachedProfile {
  readonly isLoaded?: true;
  /** When a lookup requests it again, in Unix milliseconds. */
  readonly staleAt: number;
}

type Source = Pick<ChatClient, "connection" | "features" | "profiles">;

export class ProfileCache {
  readonly #chat: Source;
  readonly #changed: (stored: StoredProfiles) => void;
  readonly #entries = new Map<string, Entry>();
  readonly #queued = new Set<string>();
  #request: Promise<void> = Promise.resolve();

  /** `changed` is called when a name or an avatar has changed, with what to pass as `stored` at the next start. */
  constructor(chat: Source, stored: StoredProfiles, changed: (stored: StoredProfiles) => void) {
    this.#chat = chat;
    this.#changed = changed;
    for (const [user, name, avatar] of stored) this.#entries.set(user, { name: name ?? undefined, avatar: avatar ?? undefined, isLoaded: true, staleAt: 0 });
  }

  lookUp(user: string): CachedProfile | undefined {
    const entry = this.#entries.get(user);
    const isAvailable = this.#chat.connection.state === "live" && this.#chat.features.includes("profiles");
    // A link can name anything, and one invalid ID would fail a whole request.
    if (isAvailable && (entry?.staleAt ?? 0) <= Date.now() && isUserId(user)) {
      this.#remember(user, { ...entry, staleAt: Date.now() + RETRY_MS });
      if (this.#queued.size === 0) setTimeout(() => this.#fetchNow());
      this.#queued.add(user);
    }
    return entry;
  }

  /** The users whose names are in the cache. */
  namedUsers(): string[] {
    return [...this.#entries].flatMap(([user, { name }]) => (name === undefined ? [] : [user]));
  }

  /** Waits briefly for a profile that has never been loaded, for text that cannot be redrawn. */
  async load(user: string): Promise<void> {
    this.lookUp(user);
    if (this.#queued.has(user)) this.#fetchNow();
    if (this.#entries.get(user)?.isLoaded) return;
    await Promise.race([this.#request, new Promise((resolve) => setTimeout(resolve, LOAD_TIME_MAX_MS))]);
  }

  /** Takes in profiles, such as one that the user has just changed. */
  accept(profiles: readonly Profile[]): void {
    let isChanged = false;
    for (const { user, name: given, avatar } of profiles) {
      const [before, name] = [this.#entries.get(user), given?.trim() || undefined];
      isChanged ||= before?.name !== name || before?.avatar !== avatar;
      this.#remember(user, { name, avatar, isLoaded: true, staleAt: Date.now() + FRESH_MS });
    }
    if (!isChanged) return;
    const known = [...this.#entries].filter(([, { name, avatar }]) => name ?? avatar).slice(-STORED_MAX);
    this.#changed(known.map(([user, { name, avatar }]) => [user, name, avatar]));
  }

  #fetchNow(): void {
    const users = [...this.#queued];
    this.#queued.clear();
    if (users.length === 0) return;
    this.#request = this.#chat.profiles(users).then(
      (profiles) => this.accept(profiles),
      (error) => {
        if (this.#chat.connection.state !== "stopped") console.warn("chatcells: failed to load profiles:", error);
      },
    );
  }

  /** Keeps the map in the order of the latest requests, and drops the oldest entry when it is full. */
  #remember(user: string, entry: Entry): void {
    this.#entries.delete(user);
    this.#entries.set(user, entry);
    const [oldest] = this.#entries.keys();
    if (this.#entries.size > CACHED_MAX && oldest !== undefined) this.#entries.delete(oldest);
  }
}
