/** The page's one cache of display names and avatars. The page looks up what it shows again every minute. */
import type { ChatClient, Profile } from "chatcells";
import { ProfileCache, type StoredProfiles } from "chatcells/ui";
import { userKey, write } from "./storage.ts";

const listeners = new Set<() => void>();
let cache: ProfileCache | undefined;

/** Call this once, before the first lookup. */
export function startProfiles(chat: ChatClient, user: string): void {
  const key = userKey("profiles", user);
  const changed = (stored: StoredProfiles): void => {
    write("local", key, JSON.stringify(stored));
    for (const listener of listeners) listener();
  };
  try {
    cache = new ProfileCache(chat, JSON.parse(localStorage.getItem(key) ?? "[]"), changed);
  } catch {
    // Without storage, names appear when the server has answered.
    cache = new ProfileCache(chat, [], changed);
  }
}

/** Calls `listener` when a name or an avatar has changed. Returns a function that unsubscribes. */
export function onProfiles(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** The profile's name, or else the user ID. */
export function displayName(user: string): string {
  return cache?.lookUp(user)?.name ?? user;
}

/** The users whose names are in the cache. */
export function namedUsers(): string[] {
  return cache?.namedUsers() ?? [];
}

/** Only a picture on the page's own origin. Any other host would learn who is looking at whom. */
export function avatarUrl(user: string): string | undefined {
  const avatar = cache?.lookUp(user)?.avatar;
  return avatar?.toLowerCase().startsWith(`${location.origin}/`) ? avatar : undefined;
}

/** Waits briefly for a profile that has never been loaded, for text that cannot be redrawn. */
export async function loadProfile(user: string): Promise<void> {
  await cache?.load(user);
}

/** A text that changes whenever one of these users looks different. */
export function appearance(users: readonly (string | undefined)[]): string {
  return JSON.stringify(users.map((user) => user && [displayName(user), avatarUrl(user)]));
}

/** Shows a profile that the user has just changed, without waiting for the next lookup. */
export function showProfile(profile: Profile): void {
  cache?.accept([profile]);
}
