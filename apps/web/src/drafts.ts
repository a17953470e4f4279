/** What was begun and not sent, for each conversation, kept when the page is closed. */
import { draftKey, read, write } from "./storage.ts";

export function draft(user: string | undefined, place: string): string {
  return read("local", draftKey(user, place)) ?? "";
}

export function keepDraft(user: string | undefined, place: string, text: string): void {
  write("local", draftKey(user, place), text.trim() === "" ? undefined : text);
}
