/**
 * Which conversation is open, kept in the address: so the browser's history, bookmarks and links work.
 *
 * `#to=bob` is the direct conversation with bob, `#in=ID` any other conversation or an open room, anything else the list alone.
 */
import { directWith, userOf } from "chatcells/ui";

export function hrefOf(place: string): string {
  const user = userOf(place);
  return user === undefined ? `#in=${encodeURIComponent(place)}` : `#to=${encodeURIComponent(user)}`;
}

/** Where the address points to. */
export function currentPlace(): string | undefined {
  const fields = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B"));
  const user = fields.get("to");
  return user ? directWith(user) : (fields.get("in") ?? undefined);
}

/** For the list, it goes back where the list came before, so that going back again does not return to the conversation. */
export function navigate(place: string | undefined): void {
  if (place === undefined && history.state === "above the list") history.back();
  else location.hash = place === undefined ? "" : hrefOf(place);
}

/** Calls `changed` whenever the address has changed. Returns a function that unsubscribes. */
export function followPlace(changed: () => void): () => void {
  let before = currentPlace();
  const listener = (): void => {
    // A new entry of the history has no state yet.
    if (before === undefined && currentPlace() !== undefined && history.state === null) history.replaceState("above the list", "");
    before = currentPlace();
    changed();
  };
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}
