/** Keeps a user's drafts, names and failed changes in Web Storage, and the files of drafts in IndexedDB, until the user signs out. */
import { indexedDbStore } from "../client/indexed-db.ts";
import type { ChatClient, Store } from "../client/types.ts";
import { memoryStorage, type UiStorage } from "../ui/index.ts";

const DATABASE = "chatcells-drafts";

/** `cluster` tells clusters on one origin apart. Where storage is disabled or full, values last as long as the page. */
export function browserStorage(chat: ChatClient, cluster = ""): UiStorage {
  const fallback = memoryStorage();
  if (!globalThis.document) return fallback;
  // This is a stored format. Release 0.3.0 kept the texts of drafts under these keys, without a cluster.
  const keyOf = (key: string): string => key.replace(/\/(.*)/s, (_, name: string) => ` ${JSON.stringify([chat.user, name, ...(cluster && !key.startsWith("draft") ? [cluster] : [])])}`);
  const fileKey = (key: string): string => `${filePrefix(chat.user)}${key}!`;
  const stop = chat.listen(() => {
    if (!chat.signedOut) return;
    stop();
    clearBrowserStorage(chat.user).catch((error) => console.error("chatcells: failed to remove the user's drafts:", error));
  });
  return {
    read(key) {
      try {
        return fallback.read(key) ?? localStorage.getItem(keyOf(key)) ?? undefined;
      } catch {
        return undefined;
      }
    },
    write(key, value) {
      if (chat.signedOut) return;
      fallback.write(key, value);
      try {
        if (value === undefined) localStorage.removeItem(keyOf(key));
        // Without a name, the next user of this browser would find it.
        else if (chat.user === undefined) return;
        else localStorage.setItem(keyOf(key), value);
        fallback.write(key, undefined);
      } catch (error) {
        console.warn("chatcells: failed to write to Web Storage:", error);
      }
    },
    async readFile(key, name) {
      const [entry] = await withStore((store) => store.list(fileKey(key)));
      return entry && new File([entry[1] as ArrayBuffer], name);
    },
    async writeFile(key, file) {
      // As bytes, because a `File` can be a mere reference to the disk.
      const bytes = await file?.arrayBuffer();
      await withStore((store) => store.write([[fileKey(key), chat.signedOut ? undefined : bytes]]));
    },
  };
}

/** Removes all that {@link browserStorage} has of a user. A sign-out does this by itself. */
export async function clearBrowserStorage(user: string | undefined): Promise<void> {
  const owner = ` ${JSON.stringify([user]).slice(0, -1)},`;
  for (const key of localKeys()) if (key.slice(key.indexOf(" ")).startsWith(owner)) localStorage.removeItem(key);
  // A browser that refuses the database has stored nothing in it.
  const [opened] = await Promise.allSettled([indexedDbStore(DATABASE)]);
  if (opened.status === "rejected") return;
  const store = opened.value;
  await store.write((await store.list(filePrefix(user))).map(([key]) => [key, undefined])).finally(() => store.close());
}

/** There are none where Web Storage is disabled. */
function localKeys(): string[] {
  try {
    return Object.keys(localStorage);
  } catch {
    return [];
  }
}

function filePrefix(user = ""): string {
  return `${encodeURIComponent(user)}/`;
}

async function withStore<T>(work: (store: Store) => Promise<T>): Promise<T> {
  const store = await indexedDbStore(DATABASE);
  return work(store).finally(() => store.close());
}
