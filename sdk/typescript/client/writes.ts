/** The entries of the outbox, as they are stored. */
import type { Command } from "./calls.ts";

/** The queue of the changes that belong to no conversation. No conversation has such an ID. It also starts the name of each new group's queue. */
export const OWN = "@own";
/** Starts the ID that a file has in a body until it is uploaded. */
export const LOCAL = "local:";
/** A write is not sent again by itself when it is older: servers know a `mid` for 35 days, and clocks differ. */
export const RESEND_AGE_MAX_MS = 30 * 24 * 60 * 60 * 1000;

interface Queued {
  /** Its place in the order. */
  readonly n: number;
  readonly mid: string;
  /** Its queue: `user:NAME`, also when the conversation has an ID by now, the ID of a group, or {@link OWN}. */
  readonly to: string;
  readonly ts: number;
}

export interface MessageEntry extends Queued {
  /** JSON text: the server compares a repeat byte for byte. */
  readonly body: string;
  readonly re?: number | undefined;
  /** Messages with the same one fail together. */
  readonly album?: string | undefined;
  /** Files that the application has uploaded. */
  readonly files?: readonly string[] | undefined;
  /** Files that the outbox uploads. */
  readonly uploads?: readonly Upload[] | undefined;
  /** It is confirmed, and stays until its event comes. */
  readonly cseq?: number;
  /** It has failed, and stays until the application retries or discards it. */
  readonly error?: string;
  /** It has failed because a restore lost it, and its timer ends then: Unix milliseconds, by this device's clock. */
  readonly exp?: number | undefined;
}

/** Any write other than a message. It leaves the outbox with its answer. */
export interface ChangeEntry extends Queued {
  /** Without `mid`. Its `conv`, if it has one, can still be `user:NAME`. */
  readonly command: Command;
  readonly album?: undefined;
  readonly cseq?: undefined;
  readonly error?: undefined;
}

/** A message that was cancelled. An earlier attempt may have reached the server, so it is deleted if it ever shows up. */
export interface Cancelled extends Queued {
  readonly isCancelled: true;
}

export type Entry = MessageEntry | ChangeEntry;
export type Stored = Entry | Cancelled;

export interface Upload {
  /** The file's ID in the body. The store has its bytes under {@link BYTES_KEY} and this ID. */
  readonly local: string;
  readonly name: string;
  readonly size: number;
  /** Each reservation occupies one of the user's upload slots until it is released, so all attempts share it while it lasts. */
  readonly reserved?: Reservation | undefined;
  /** What the server detected. It is set once the server has the bytes. */
  readonly type?: string | undefined;
}

export interface Reservation {
  readonly conv: string;
  readonly file: string;
  readonly url: string;
  /** Unix milliseconds, by this device's clock. */
  readonly at: number;
}

/** The prefixes of the keys that belong to the outbox. */
export const ENTRY_KEYS = ["o/", "w/"];
export const BYTES_KEY = "f/";
/** Follows the key of a file's bytes, to make that of their hash. Release 0.3.0 stored none. */
export const HASH_SUFFIX = "#";

/** This is part of the stored format. An entry is deleted under the key that this returns, also by a page of another release that shares the store. */
export function entryKey(entry: Stored): string {
  return `${"body" in entry && !entry.uploads ? "o" : "w"}/${entry.mid}`;
}

/** The entries among the records of a store, in their order. */
export function queueOf(records: readonly (readonly [key: string, value: unknown])[]): Stored[] {
  return records.flatMap(([key, value]) => (ENTRY_KEYS.includes(key.slice(0, 2)) ? [value as Stored] : [])).sort((a, b) => a.n - b.n);
}

export function isMessage(entry: Stored): entry is MessageEntry {
  return "body" in entry;
}

/** Whether it has no outcome yet. */
export function isOpen(entry: Entry): boolean {
  return !entry.cseq && !entry.error;
}

export function needsUpload(entry: Entry): boolean {
  return isMessage(entry) && !!entry.uploads?.some(({ type }) => !type);
}

/** The IDs of all files that the server has of a message, unless there are none. */
export function filesOf({ files = [], uploads = [] }: MessageEntry): readonly string[] | undefined {
  const all = [...files, ...uploads.flatMap(({ reserved }) => reserved?.file ?? [])];
  return all.length ? all : undefined;
}

/** The body with the server's file IDs and types in the place of the local ones. */
export function wireBody({ body, uploads }: MessageEntry): unknown {
  const upload = (id: unknown): Upload | undefined => uploads?.find(({ local }) => local === id);
  function replace(this: { id?: unknown }, key: string, value: unknown): unknown {
    return (key === "type" ? upload(this.id)?.type : upload(value)?.reserved?.file) ?? value;
  }
  return JSON.parse(uploads ? JSON.stringify(JSON.parse(body), replace) : body);
}

/** Merges two queues by time. Each keeps its own order, even where the clock has jumped back. */
export function interleave<T extends Stored>(one: readonly T[], other: readonly T[]): T[] {
  const rest = [...other];
  const merged: T[] = [];
  for (const entry of one) {
    while (rest[0] && rest[0].ts < entry.ts) merged.push(...rest.splice(0, 1));
    merged.push(entry);
  }
  return merged.concat(rest);
}
