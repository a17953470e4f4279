/** The browser's own database as a {@link Store}: one object store, one transaction for each write. */
import type { Store } from "./types.ts";

/** Sorts behind every character that keys here have. */
const LAST = "\uffff";

export async function indexedDbStore(name: string): Promise<Store> {
  const request = indexedDB.open(name, 1);
  request.onupgradeneeded = () => request.result.createObjectStore("entries");
  const db = await settled(request);
  // Another tab wants to delete the database or to bring a new version: do not stand in its way.
  db.onversionchange = () => db.close();
  return {
    async list(prefix) {
      const entries = db.transaction("entries").objectStore("entries");
      const range = IDBKeyRange.bound(prefix, prefix + LAST);
      const [keys, values] = await Promise.all([settled(entries.getAllKeys(range)), settled(entries.getAll(range))]);
      return keys.map((key, at) => [key as string, values[at]]);
    },
    write(changes) {
      return new Promise((resolve, reject) => {
        // Strict: resolved means on disk, not in a buffer of the system.
        const transaction = db.transaction("entries", "readwrite", { durability: "strict" });
        transaction.oncomplete = () => resolve();
        transaction.onabort = () => reject(transaction.error);
        const entries = transaction.objectStore("entries");
        for (const [key, value] of changes) {
          if (value === undefined) entries.delete(key);
          else entries.put(value, key);
        }
      });
    },
    close: () => db.close(),
  };
}

function settled<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
