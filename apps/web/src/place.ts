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

/** An address for other users: without the query, which can name this one. */
export function linkTo(place: string): string {
  return location.origin + location.pathname + hrefOf(place);
}

/** Where the address points to. */
function currentPlace(): string | undefined {
  const fields = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B"));
  const user = fields.get("to");
  return user ? directWith(user) : (fields.get("in") ?? undefined);
}

export function goTo(place: string): void {
  location.hash = hrefOf(place);
}

/** Goes back where the list came before, so that going back again does not return to the conversation. */
export function goToList(): void {
  if (history.state === "above the list") history.back();
  else location.hash = "";
}

/** Calls back at once and whenever another conversation is to be shown. */
export function followPlace(show: (place: string | undefined) => void): void {
  let before = currentPlace();
  show(before);
  addEventListener("hashchange", () => {
    const place = currentPlace();
    // A new entry of the history has no state yet.
    if (before === undefined && place !== undefined && history.state === null) history.replaceState("above the list", "");
    before = place;
    show(place);
  });
}
