/** Where the models keep one user's drafts, names and failed changes. Whoever provides it also empties it at a sign-out. */

export interface UiStorage {
  /** Keys have the form `KIND/NAME`. It is synchronous, so that a reload directly after a key press loses nothing. */
  read(key: string): string | undefined;
  /** `undefined` removes the key. */
  write(key: string, value: string | undefined): void;
  /** The file of a draft. The result must have `name`, under which the client uploads it. */
  readFile(key: string, name: string): Promise<Blob | undefined>;
  writeFile(key: string, file: Blob | undefined): Promise<void>;
}

/** It lasts as long as the process. */
export function memoryStorage(): UiStorage {
  const [texts, files] = [new Map<string, string | undefined>(), new Map<string, Blob | undefined>()];
  const put = <T>(map: Map<string, T>, key: string, value: T): void => void (value === undefined ? map.delete(key) : map.set(key, value));
  return {
    read: (key) => texts.get(key),
    write: (key, value) => put(texts, key, value),
    readFile: async (key) => files.get(key),
    writeFile: async (key, file) => put(files, key, file),
  };
}

/** A damaged value counts as absent. */
export function readJson<T>(storage: UiStorage, key: string): T | undefined {
  try {
    return JSON.parse(storage.read(key) ?? "null") ?? undefined;
  } catch (error) {
    console.warn(`chatcells: ignoring the stored value ${key}:`, error);
    return undefined;
  }
}
