/** A list that the API returns in pages. */
import { h } from "./dom.ts";
import { button, empty, failure } from "./view.ts";

export const PAGE_LEN = 50;

export interface Listing<T> {
  /** `next` is the cursor of the following page, and null on the last. */
  readonly fetch: (cursor: string | undefined) => Promise<{ items: readonly T[]; next: string | null }>;
  readonly render: (item: T) => HTMLElement;
  /** Receives the items. */
  readonly list: HTMLElement;
  /** What is shown around `list`. */
  readonly frame?: HTMLElement;
  readonly ifEmpty: string;
  /** Sorts the items that are loaded together. */
  readonly order?: (one: T, other: T) => number;
}

export async function paged<T>({ fetch, render, list, frame = list, ifEmpty, order }: Listing<T>): Promise<HTMLElement> {
  let cursor: string | undefined;
  let isLoading = false;
  const problem = h("div");
  const more = button("Show more", () => void loadMore());

  /** Pages can be short or empty: each comes from one cell, and history ends before a part that cannot be read. */
  async function load(): Promise<HTMLElement[]> {
    const items: T[] = [];
    let next = cursor;
    try {
      do {
        const page = await fetch(next);
        items.push(...page.items);
        next = page.next ?? undefined;
      } while (next !== undefined && items.length < PAGE_LEN);
    } catch (error) {
      if (items.length === 0) throw error;
      // The earlier pages are shown, and the button repeats the failed one.
      problem.append(failure(error));
    }
    cursor = next;
    more.hidden = next === undefined;
    const elements = (order ? items.sort(order) : items).map(render);
    list.append(...elements);
    return elements;
  }

  async function loadMore(): Promise<void> {
    if (isLoading) return;
    isLoading = true;
    problem.replaceChildren();
    try {
      const target = (await load())[0] ?? list;
      target.tabIndex = -1;
      target.focus();
    } catch (error) {
      problem.append(failure(error));
    } finally {
      isLoading = false;
    }
  }

  return (await load()).length ? h("div", { class: "stack" }, frame, problem, more) : empty(ifEmpty);
}
