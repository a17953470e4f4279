/** `device.ts` for the web build. */
import type { Account } from "./account";

const KEY = "chatcells/account";
/** The hashes of the latest tokens that were signed out. */
const ENDED_KEY = "chatcells/ended";
const ENDED_MAX = 100;

export const DEFAULT_SERVER: string = process.env.EXPO_PUBLIC_CHAT_URL ?? (__DEV__ ? "http://127.0.0.1:8080" : location.origin);

export async function loadAccount(): Promise<Account | undefined> {
  return JSON.parse(localStorage.getItem(KEY) ?? "null") ?? undefined;
}

export async function saveAccount(account: Account | undefined): Promise<void> {
  const before = (await loadAccount())?.token;
  if (account) localStorage.setItem(KEY, JSON.stringify(account));
  else localStorage.removeItem(KEY);
  if (before !== undefined && before !== account?.token) localStorage.setItem(ENDED_KEY, JSON.stringify([...ended(), await hashOf(before)].slice(-ENDED_MAX)));
}

/** The browser's history keeps a sign-in link, which must not work again after a sign-out. */
export async function isLinkUsedUp({ token = "" }: Account): Promise<boolean> {
  return ended().includes(await hashOf(token));
}

function ended(): string[] {
  return JSON.parse(localStorage.getItem(ENDED_KEY) ?? "[]");
}

async function hashOf(token: string): Promise<string> {
  return new Uint32Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(token))).join();
}

/** The server forbids browsers to cache its files, so there are none. */
export function clearCache(): void {}

export function discardFile(uri: string): void {
  URL.revokeObjectURL(uri);
}

export function watchLinks(open: (url: string) => void): () => void {
  const take = (): void => {
    const { href, hash, pathname } = location;
    // Out of the address at once: addresses are copied, shown and kept.
    history.replaceState(null, "", pathname);
    if (hash) open(href);
  };
  take();
  addEventListener("hashchange", take);
  return () => removeEventListener("hashchange", take);
}
