/** What the components keep beside a client: names and drafts. With `openNativeClient` they are in its store, and a sign-out removes them. */
import type { ChatClient } from "../client/types.ts";
import { ProfileCache, type StoredProfiles } from "../ui/profiles.ts";

export class Local {
  readonly profiles: ProfileCache;
  /** The name of a user, or else the ID. It is a new function after each change, so that memoized components render again. */
  nameOf: (user: string) => string;
  readonly #values: Map<string, unknown>;
  readonly #save: (key: string, value: unknown) => void;
  readonly #listeners = new Set<() => void>();

  constructor(chat: ChatClient, values: Map<string, unknown>, save: (key: string, value: unknown) => void) {
    this.#values = values;
    this.#save = save;
    this.nameOf = this.#newLookup();
    this.profiles = new ProfileCache(chat, (values.get("profiles") ?? []) as StoredProfiles, (stored) => {
      save("profiles", stored);
      this.refresh();
    });
    // A lookup requests nothing while the client is offline.
    chat.listen(({ kind }) => kind === "connection" && chat.connection.state === "live" && this.refresh());
  }

  /** Makes the components look their names up again, which fetches those that are old. */
  refresh(): void {
    this.nameOf = this.#newLookup();
    for (const listener of this.#listeners) listener();
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  draft(place: string): string {
    return (this.#values.get(`draft/${place}`) ?? "") as string;
  }

  setDraft(place: string, text: string): void {
    if (text === this.draft(place)) return;
    this.#values.set(`draft/${place}`, text);
    this.#save(`draft/${place}`, text || undefined);
  }

  #newLookup(): (user: string) => string {
    return (user) => this.profiles.lookUp(user)?.name ?? user;
  }
}

export const locals: WeakMap<ChatClient, Local> = new WeakMap();

/** Any other client gets one that lasts as long as the process. */
export function localOf(chat: ChatClient): Local {
  const local = locals.get(chat) ?? new Local(chat, new Map(), () => {});
  locals.set(chat, local);
  return local;
}
