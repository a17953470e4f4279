/** What was begun and not sent, for each conversation, kept when the page is closed. */
import { draftKey, read, write } from "./storage.ts";

/** By key: the texts that have left the field and that the outbox has not stored yet, and the text in the field. */
const leaving = new Map<string, { readonly texts: string[]; typed: string }>();

export function draft(user: string | undefined, place: string): string {
  const key = draftKey(user, place);
  return leaving.get(key)?.typed ?? read("local", key) ?? "";
}

export function keepDraft(user: string | undefined, place: string, text: string): void {
  const key = draftKey(user, place);
  const held = leaving.get(key);
  if (held) held.typed = text;
  const all = [...(held?.texts ?? []), text].filter((part) => part.trim() !== "");
  write("local", key, all.length > 0 ? all.join("\n") : undefined);
}

/** Starts an empty draft. The stored one keeps `text` until `storing` has ended, so that a reload at any moment loses nothing. */
export async function sendDraft(user: string | undefined, place: string, text: string, storing: Promise<void>): Promise<void> {
  const key = draftKey(user, place);
  const held = leaving.get(key) ?? { texts: [], typed: "" };
  leaving.set(key, held);
  held.texts.push(text);
  keepDraft(user, place, "");
  await storing;
  held.texts.splice(held.texts.indexOf(text), 1);
  if (held.texts.length === 0) leaving.delete(key);
  keepDraft(user, place, held.typed);
}
