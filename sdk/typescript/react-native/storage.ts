/** Keeps the drafts, names and failed changes of `chatcells/ui` in the client's own store, so that a sign-out removes them. */
import { hashOf } from "../client/hash.ts";
import { HASH_SUFFIX } from "../client/writes.ts";
import type { UiStorage } from "../ui/storage.ts";
import { LocalFile } from "./files.ts";

/** Starts these keys, among those of the client. */
const PREFIX = "a/";
const FILES = `${PREFIX}file/`;

/** `save` passes a change to the client's next write, and `durable` waits for that. The client stores a `Blob` with its hash. */
export function uiStorage(entries: readonly (readonly [string, unknown])[], save: (key: string, value: unknown) => void, durable: () => Promise<void>): UiStorage {
  const values = new Map(entries.filter(([key]) => key.startsWith(PREFIX)));
  const set = (key: string, value: unknown): void => {
    if (values.get(key) === value) return;
    if (value === undefined) values.delete(key);
    else values.set(key, value);
    save(key, value);
  };
  return {
    read(key) {
      // Release 0.3.0 stored the names as an array.
      const value = values.get(storedKey(key));
      return typeof value === "object" ? JSON.stringify(value) : (value as string | undefined);
    },
    write: (key, value) => set(storedKey(key), value),
    async readFile(key, name) {
      const [bytes, hash] = [await (values.get(FILES + key) as Blob | undefined)?.arrayBuffer(), values.get(FILES + key + HASH_SUFFIX)];
      return bytes && (hash === undefined || hash === hashOf(bytes)) ? new LocalFile(bytes, name) : undefined;
    },
    async writeFile(key, file) {
      set(FILES + key, file);
      if (!file) save(FILES + key + HASH_SUFFIX, undefined);
      await durable();
    },
  };
}

/** The names and a thread's draft have the keys of release 0.3.0. */
function storedKey(key: string): string {
  return PREFIX + (key === "names/" ? "profiles" : key.replace(/^draft\/thread (\d+) (.*)/, "draft/$2 $1"));
}
