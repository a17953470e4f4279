/** Reads a body's text, mentions and files. The server reads text and mentions the same way, for search and notifications. */
import type { Body, FileReference } from "./types.ts";

const MENTIONS_MAX = 64;
export const FILES_MAX = 10;

/** The body if it is a string, otherwise its string field `text`. */
export function bodyText(body: Body): string | undefined {
  const text = isString(body) ? body : field(body, "text");
  return isString(text) ? text : undefined;
}

/** The first 64 strings of the body's array `mentions`. */
export function bodyMentions(body: Body): string[] {
  return list(body, "mentions").filter(isString).slice(0, MENTIONS_MAX);
}

/** The first 10 entries of the body's array `files` that have a string `id` and `name`. */
export function bodyFiles(body: Body): FileReference[] {
  const isFile = (entry: unknown): entry is FileReference => isString(field(entry, "id")) && isString(field(entry, "name"));
  return list(body, "files").filter(isFile).slice(0, FILES_MAX);
}

function list(body: Body, name: string): unknown[] {
  const value = field(body, name);
  return Array.isArray(value) ? value : [];
}

function field(value: unknown, name: string): unknown {
  return (value as Record<string, unknown> | null | undefined)?.[name];
}

function isString(value: unknown): value is string {
  return typeof value === "string";
}
