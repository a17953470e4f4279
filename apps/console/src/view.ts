/** What every view gets, the links between views, and the elements that they share. */
import type { Api } from "./api.ts";
import { h } from "./dom.ts";

export interface Context {
  readonly api: Api;
  readonly query: URLSearchParams;
  /** Is aborted when the view is replaced. */
  readonly signal: AbortSignal;
}

export type Child = Node | string | undefined | false;
export type View = (context: Context) => Promise<Child[]>;

export function address(view: string, query: Readonly<Record<string, string>>): string {
  return `#${view}?${new URLSearchParams(query)}`;
}

/** Isolates a user's text, so that its direction marks cannot reorder the text around it. */
export function quoted(text: string): HTMLElement {
  return h("bdi", {}, text);
}

export function userLink(id: string): HTMLElement {
  return h("a", { href: address("user", { id }) }, quoted(id));
}

export function conversationLink(id: string, label = id): HTMLElement {
  return h("a", { href: address("conversation", { id }) }, quoted(label));
}

export function button(label: string, onclick: () => void, kind?: "primary" | "danger"): HTMLButtonElement {
  return h("button", { type: "button", class: kind, onclick }, label);
}

export function badge(text: string, kind: "plain" | "good" | "bad" = "plain"): HTMLElement {
  return h("span", { class: `badge ${kind}` }, text);
}

export function empty(text: string): HTMLElement {
  return h("p", { class: "empty" }, text);
}

export function failure(error: unknown): HTMLElement {
  return h("p", { class: "failure", role: "alert" }, error instanceof Error ? error.message : String(error));
}

export function section(title: string, ...children: Child[]): HTMLElement {
  return h("section", {}, h("h2", {}, title), ...children);
}

/** Leaves out the facts without a value. */
export function facts(all: Readonly<Record<string, Child>>): HTMLElement {
  return h("dl", {}, ...Object.entries(all).flatMap(([name, value]) => (value ? [h("dt", {}, name), h("dd", {}, value)] : [])));
}

export function json(value: unknown): HTMLElement | undefined {
  return value === undefined ? undefined : h("pre", {}, JSON.stringify(value, null, 2));
}

/** On a narrow screen the table scrolls, also by keyboard. */
export function table(label: string, columns: readonly string[], body: HTMLElement): HTMLElement {
  const head = h("thead", {}, h("tr", {}, ...columns.map((column) => h("th", { scope: "col" }, column))));
  return h("div", { class: "table", role: "group", "aria-label": label, tabindex: 0 }, h("table", {}, head, body));
}

export function row(header: Child, ...cells: Child[]): HTMLElement {
  return h("tr", {}, h("th", { scope: "row" }, header), ...cells.map((cell) => h("td", {}, cell)));
}

export function time(ms: number): HTMLElement {
  const date = new Date(ms);
  // A ban can end later than any date.
  if (Number.isNaN(date.getTime())) return h("span", {}, "the far future");
  return h("time", { datetime: date.toISOString() }, date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" }));
}

export function amount(value: number): string {
  return value.toLocaleString(undefined, { maximumFractionDigits: value < 10 ? 1 : 0 });
}

export function size(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${amount(bytes / 1024 ** power)} ${units[power]}`;
}
