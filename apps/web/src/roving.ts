/** Makes a list one stop for Tab: the arrows, Home and End go from item to item. */

export class Roving {
  readonly #list: HTMLElement;
  readonly #items: string;

  /** `items`: a selector. Each item can hold the focus, but has `tabindex="-1"`. */
  constructor(list: HTMLElement, items: string) {
    this.#list = list;
    this.#items = items;
    list.addEventListener("keydown", (event) => this.#key(event));
  }

  focus(item: HTMLElement | undefined): void {
    if (item === undefined) return;
    this.stopAt(item);
    item.focus({ preventScroll: true });
    item.scrollIntoView({ block: "nearest" });
  }

  /** Where Tab gets to when the focus is elsewhere. */
  stopAt(item: Element | null | undefined): void {
    if (!item) return;
    for (const before of this.#list.querySelectorAll(`${this.#items}[tabindex="0"]`)) before.setAttribute("tabindex", "-1");
    item.setAttribute("tabindex", "0");
  }

  #key(event: KeyboardEvent): void {
    const items = [...this.#list.querySelectorAll<HTMLElement>(this.#items)];
    const at = items.indexOf(event.target as HTMLElement);
    const to = { ArrowUp: at - 1, ArrowDown: at + 1, Home: 0, End: items.length - 1 }[event.key];
    if (at < 0 || to === undefined) return;
    event.preventDefault();
    this.focus(items[to]);
  }
}
