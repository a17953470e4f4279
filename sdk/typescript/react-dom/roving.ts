/** Makes a list one stop for Tab: the arrows, Home and End go from item to item. Items are rendered with `tabIndex={-1}`. */
import type { KeyboardEvent } from "react";

/** For the list's `onKeyDown`. `items` is a selector. */
export function rove(event: KeyboardEvent, items: string): void {
  const all = [...event.currentTarget.querySelectorAll<HTMLElement>(items)];
  const at = all.indexOf(event.target as HTMLElement);
  const to = { ArrowUp: at - 1, ArrowDown: at + 1, Home: 0, End: all.length - 1 }[event.key];
  // An inner list has the key first, and leaves it to an outer one at its ends.
  if (at < 0 || to === undefined || event.defaultPrevented || !all[to]) return;
  event.preventDefault();
  focusItem(event.currentTarget, all[to]);
}

export function focusItem(list: Element, item: HTMLElement | null | undefined): void {
  stopAt(list, item);
  item?.focus({ preventScroll: true });
  item?.scrollIntoView({ block: "nearest" });
}

/** Call it after each render. Tab leads to `item`, unless the focus is in the list. */
export function offerStop(list: Element, item: HTMLElement | null | undefined): void {
  if (!list.contains(document.activeElement)) stopAt(list, item);
}

function stopAt(list: Element, item: HTMLElement | null | undefined): void {
  if (!item || item.tabIndex === 0) return;
  for (const before of list.querySelectorAll<HTMLElement>(`${item.localName}[tabindex="0"]`)) before.tabIndex = -1;
  item.tabIndex = 0;
}
