/** A store that lasts as long as the process: for Node.js, tests, and browsers that let a page keep nothing. */
import type { Store } from "./types.ts";

export function memoryStore(): Store {
  const entries = new Map<string, unknown>();
  return {
    async list(prefix) {
      const found = [...entries].filter(([key]) => key.startsWith(prefix));
      return found.sort(([a], [b]) => (a < b ? -1 : 1));
    },
    async write(changes) {
      for (const [key, value] of changes) {
        if (value === undefined) entries.delete(key);
        else entries.set(key, value);
      }
    },
    close() {},
  };
}
