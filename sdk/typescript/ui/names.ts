/** Users' names and the time of day. The state changes with any profile and once a minute, so that names and labels such as "Today" stay right. */
import type { ChatClient } from "../client/types.ts";
import { every, Model, type Stop } from "./model.ts";
import type { Person } from "./people-match.ts";
import { ProfileCache, type StoredProfiles } from "./profiles.ts";
import { readJson, type UiStorage } from "./storage.ts";

const REFRESH_MS = 60_000;

export interface NamesState {
  /** The profile's name, or else the user ID. Each state has a new function, so that memoized views render again. */
  readonly nameOf: (user: string) => string;
  /** Unix milliseconds. */
  readonly now: number;
}

export class Names extends Model<NamesState> {
  readonly profiles: ProfileCache;
  readonly #chat: ChatClient;

  constructor(chat: ChatClient, storage: UiStorage) {
    super();
    this.#chat = chat;
    this.profiles = new ProfileCache(chat, readJson<StoredProfiles>(storage, "names/") ?? [], (stored) => {
      storage.write("names/", JSON.stringify(stored));
      this.changed();
    });
  }

  readonly personOf = (user: string): Person => ({ user, name: this.state.nameOf(user) });

  /** Call it when the application returns to the foreground, because timers may have been suspended. */
  refresh(): void {
    this.changed();
  }

  protected compute(): NamesState {
    return { nameOf: (user) => this.profiles.lookUp(user)?.name ?? user, now: Date.now() };
  }

  protected override start(): Stop[] {
    // A lookup requests nothing while the client is offline.
    const chat = this.#chat;
    return [every(REFRESH_MS, this.changed), chat.listen(({ kind }) => kind === "connection" && chat.connection.state === "live" && this.changed())];
  }
}
