/**
 * Display names and avatars. A lookup answers at once from the cache, and queues a request if the entry is missing or old.
 *
 * No event announces a changed profile, so the page looks up what it shows again every minute.
 */
import type { ChatClient, Profile } from "chatcells";
import { batched } from "./dom.ts";
import { isUserId } from "./people-match.ts";
import { userKey, write } from "./storage.ts";

/** How long a changed profile can stay unnoticed, plus the page's refresh interval. */
const FRESH_MS = 5 * 60_000;
/** The pause after a failed request. */
const RETRY_MS = 30_000;
const LOAD_TIME_MAX_MS = 1000;
/** Twice the largest member list. */
const CACHED_MAX = 20_000;
/** What the next page load, also an offline one, starts with. */
const STORED_MAX = 500;

interface Entry {
  readonly name?: string | undefined;
  readonly avatar?: string | undefined;
  readonly isLoaded?: true;
  /** When a lookup requests it again, in Unix milliseconds. */
  readonly staleAt: number;
}

const entries = new Map<string, Entry>();
const queued = new Set<string>();
const listeners = new Set<() => void>();
const fetchSoon = batched(() => {
  if (queued.size > 0) request = fetchQueued();
});
let request = Promise.resolve();
let source: { readonly chat: ChatClient; readonly storageKey: string } | undefined;

/** Call this once, before the first lookup. */
export function startProfiles(chat: ChatClient, user: string): void {
  source = { chat, storageKey: userKey("profiles", user) };
  try {
    const stored: [string, string | null, string | null][] = JSON.parse(localStorage.getItem(source.storageKey) ?? "[]");
    for (const [id, name, avatar] of stored) entries.set(id, { name: name ?? undefined, avatar: avatar ?? undefined, isLoaded: true, staleAt: 0 });
  } catch {
    // Without storage, names appear when the server has answered.
  }
}

/** Calls `listener` when a name or an avatar has changed. Returns a function that unsubscribes. */
export function onProfiles(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** The profile's name, or else the user ID. */
export function displayName(user: string): string {
  return lookUp(user)?.name ?? user;
}

/** The users whose names are in the cache. */
export function namedUsers(): string[] {
  return [...entries].flatMap(([user, { name }]) => (name === undefined ? [] : [user]));
}

/** Only a picture on the page's own origin. Any other host would learn who is looking at whom. */
export function avatarUrl(user: string): string | undefined {
  const avatar = lookUp(user)?.avatar;
  return avatar?.toLowerCase().startsWith(`${location.origin}/`) ? avatar : undefined;
}

/** Waits briefly for a profile that has never been loaded, for text that cannot be redrawn. */
export async function loadProfile(user: string): Promise<void> {
  lookUp(user);
  if (queued.has(user)) request = fetchQueued();
  if (entries.get(user)?.isLoaded) return;
  await Promise.race([request, new Promise((resolve) => setTimeout(resolve, LOAD_TIME_MAX_MS))]);
}

/** A text that changes whenever one of these users looks different. */
export function appearance(users: readonly (string | undefined)[]): string {
  return JSON.stringify(users.map((user) => user && [displayName(user), avatarUrl(user)]));
}

function lookUp(user: string): Entry | undefined {
  const entry = entries.get(user);
  const isAvailable = source?.chat.connection.state === "live" && source.chat.features.includes("profiles");
  // The address bar can name anything, and one invalid ID would fail a whole request.
  if (isAvailable && (entry?.staleAt ?? 0) <= Date.now() && isUserId(user)) {
    remember(user, { ...entry, staleAt: Date.now() + RETRY_MS });
    queued.add(user);
    fetchSoon();
  }
  return entry;
}

async function fetchQueued(): Promise<void> {
  const users = [...queued];
  queued.clear();
  const before = appearance(users);
  try {
    for (const profile of (await source?.chat.profiles(users)) ?? []) accept(profile);
  } catch (error) {
    console.warn("failed to load profiles:", error);
  }
  if (appearance(users) !== before) publish();
}

/** Shows a profile that the user has just changed, without waiting for the next lookup. */
export function showProfile(profile: Profile): void {
  accept(profile);
  publish();
}

function accept({ user, name, avatar }: Profile): void {
  remember(user, { name: name?.trim() || undefined, avatar, isLoaded: true, staleAt: Date.now() + FRESH_MS });
}

function publish(): void {
  store();
  for (const listener of listeners) listener();
}

/** Keeps the map in the order of the latest requests, and drops the oldest entry when it is full. */
function remember(user: string, entry: Entry): void {
  entries.delete(user);
  entries.set(user, entry);
  const [oldest] = entries.keys();
  if (entries.size > CACHED_MAX && oldest !== undefined) entries.delete(oldest);
}

function store(): void {
  const known = [...entries].filter(([, { name, avatar }]) => name ?? avatar).slice(-STORED_MAX);
  if (source) write("local", source.storageKey, JSON.stringify(known.map(([user, { name, avatar }]) => [user, name, avatar])));
}
