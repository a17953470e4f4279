/** `device.ts` for the web build. */
import type { Account } from "./account";

const KEY = "chatcells/account";

export const DEFAULT_SERVER: string = process.env.EXPO_PUBLIC_CHAT_URL ?? (__DEV__ ? "http://127.0.0.1:8080" : location.origin);

export async function loadAccount(): Promise<Account | undefined> {
  return JSON.parse(localStorage.getItem(KEY) ?? "null") ?? undefined;
}

export async function saveAccount(account: Account | undefined): Promise<void> {
  if (account) localStorage.setItem(KEY, JSON.stringify(account));
  else localStorage.removeItem(KEY);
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
