/** An SQLite database as a {@link Store}: one table, and one transaction for each write. */
import type { Store } from "../client/types.ts";

/** The part of `expo-sqlite`'s database that the store uses. Any other driver needs only these four methods. */
export interface SqliteDatabase {
  execAsync(sql: string): Promise<void>;
  runAsync(sql: string, params: (string | Uint8Array)[]): Promise<unknown>;
  getAllAsync(sql: string, params: (string | number)[]): Promise<unknown[]>;
  closeAsync(): Promise<void>;
}

export interface SqliteStore extends Store {
  /** Resolves when the database is closed, after `close`. Wait for it before you delete the file. */
  readonly closed: Promise<void>;
}

interface Row {
  readonly key: string;
  readonly json: string | null;
  readonly bytes: Uint8Array | string | null;
}

/** The rows of one query. Parsing them takes about a frame, and the screen responds between two queries. */
const PAGE_LEN = 2000;
/** Sorts behind every character that keys here have. */
const LAST = "\u{10ffff}";

/** In a browser, `expo-sqlite` returns a BLOB as a view of memory that the next row reuses. It copies text. */
const BYTES_COLUMN = "document" in globalThis ? "hex(bytes) AS bytes" : "bytes";

/** Deleted rows are overwritten, and there is no write-ahead log that would keep them. A commit has reached the disk. */
const SETUP = `PRAGMA secure_delete = ON; PRAGMA journal_mode = DELETE; PRAGMA synchronous = FULL;
CREATE TABLE IF NOT EXISTS chatcells (key TEXT PRIMARY KEY, json TEXT, bytes BLOB)`;

/** The store owns the connection, and closes it. Values are JSON, or an `ArrayBuffer`. */
export async function sqliteStore(db: SqliteDatabase): Promise<SqliteStore> {
  await db.execAsync(SETUP).catch(async (error) => {
    // An app cannot delete a damaged database that is still open.
    await db.closeAsync();
    throw error;
  });
  let previous: Promise<unknown> = Promise.resolve();
  /** One at a time, because a connection has one transaction. */
  function inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = previous.then(work, work);
    previous = result;
    return result;
  }
  let close = (): void => {};
  const closed = new Promise<void>((resolve) => {
    close = resolve;
  }).then(() => inTurn(() => db.closeAsync()));
  return { list: (prefix) => inTurn(() => list(db, prefix)), write: (changes) => inTurn(() => write(db, changes)), close, closed };
}

async function list(db: SqliteDatabase, prefix: string): Promise<[string, unknown][]> {
  const entries: [string, unknown][] = [];
  for (;;) {
    const after = entries.at(-1)?.[0];
    const sql = `SELECT key, json, ${BYTES_COLUMN} FROM chatcells WHERE key ${after === undefined ? ">=" : ">"} ? AND key < ? ORDER BY key LIMIT ?`;
    const rows = (await db.getAllAsync(sql, [after ?? prefix, prefix + LAST, PAGE_LEN])) as Row[];
    for (const { key, json, bytes } of rows) entries.push([key, json === null ? bufferOf(bytes) : JSON.parse(json)]);
    if (rows.length < PAGE_LEN) return entries;
  }
}

function bufferOf(bytes: Row["bytes"]): ArrayBuffer {
  if (typeof bytes !== "string") return new Uint8Array(bytes ?? []).buffer;
  return new Uint8Array(bytes.length / 2).map((_, at) => Number.parseInt(bytes.slice(2 * at, 2 * at + 2), 16)).buffer;
}

/** All JSON values go in one statement, because each call crosses to a native thread. */
async function write(db: SqliteDatabase, changes: readonly [string, unknown][]): Promise<void> {
  const removed: string[] = [];
  const values: [string, string][] = [];
  const files: [string, Uint8Array][] = [];
  for (const [key, value] of new Map(changes)) {
    if (value === undefined) removed.push(key);
    else if (value instanceof ArrayBuffer) files.push([key, new Uint8Array(value)]);
    else values.push([key, JSON.stringify(value)]);
  }
  await db.execAsync("BEGIN IMMEDIATE");
  try {
    if (removed.length) await db.runAsync("DELETE FROM chatcells WHERE key IN (SELECT value FROM json_each(?))", [JSON.stringify(removed)]);
    if (values.length) await db.runAsync("REPLACE INTO chatcells SELECT value ->> 0, value ->> 1, NULL FROM json_each(?)", [JSON.stringify(values)]);
    for (const file of files) await db.runAsync("REPLACE INTO chatcells VALUES (?, NULL, ?)", file);
    await db.execAsync("COMMIT");
  } catch (error) {
    // SQLite rolls back by itself after some errors, such as a full disk, and then refuses this. The first error is the cause.
    await db.execAsync("ROLLBACK").catch(() => undefined);
    throw error;
  }
}
