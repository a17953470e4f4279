/** The page's Web Storage, which can be disabled or full. It knows which keys belong to a user, so that a sign-out removes them all. */

type Area = "local" | "session";

/** In the tab's own storage: reloading keeps the user signed in, and closing the tab does not. */
export const TOKEN_KEY = "token";

/** Only release 0.3.0 wrote the last two. */
const USER_KINDS = ["token", "sign-ins", "links", "admitted", "profiles"] as const;

/** Requests that end after a sign-out must not store anything again. */
let isSealed = false;

/** Clusters under different paths of one origin have different users. */
export function userKey(kind: (typeof USER_KINDS)[number], user: string): string {
  return `${kind} ${location.pathname} ${user}`;
}

export function read(area: Area, key: string): string | undefined {
  try {
    return globalThis[`${area}Storage`].getItem(key) ?? undefined;
  } catch {
    return undefined;
  }
}

/** `undefined` removes the key. Returns whether it worked. */
export function write(area: Area, key: string, value: string | undefined): boolean {
  if (isSealed && value !== undefined) return false;
  try {
    const storage = globalThis[`${area}Storage`];
    if (value === undefined) storage.removeItem(key);
    else storage.setItem(key, value);
    return true;
  } catch {
    return false;
  }
}

/** Removes the keys of the user's sign-in. This page stores nothing afterwards. */
export function forgetUser(user: string): void {
  isSealed = true;
  for (const kind of USER_KINDS) {
    write("local", userKey(kind, user), undefined);
    write("session", userKey(kind, user), undefined);
  }
  write("session", TOKEN_KEY, undefined);
  // Release 0.3.0 wrote it.
  write("local", "recent emoji", undefined);
}
