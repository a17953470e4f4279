/** Offers the people that a typed text may mean. An ID that the page does not know comes last, and is never chosen by Enter alone. */
import type { ChatClient } from "chatcells";
import { bestFirst, directWith, isUserId, type Person } from "chatcells/ui";
import { h } from "./dom.ts";
import { avatar } from "./people.ts";
import { displayName, namedUsers } from "./profiles.ts";
import { recentMembers } from "./roster.ts";

/** More would hide the field on a phone. Typing on narrows them down. */
export const OFFERED_MAX = 6;

export interface Choice extends Person {
  /** It is only the typed text: the server accepts any ID, so a typing mistake would reach a stranger. */
  readonly isUnknown?: true;
}

export function personOf(user: string): Person {
  return { user, name: displayName(user) };
}

/** The user's contacts, and whoever the page has shown by name or as a member. The server has no directory of users. */
export function knownPeople(chat: ChatClient): Person[] {
  const contacts = chat.conversations().flatMap(({ with: other, last }) => other ?? (last && !last.system ? last.from : []));
  return [...new Set([...contacts, ...recentMembers(), ...namedUsers()])].map(personOf);
}

/** The best matches that are not `taken`, and then the text itself as an ID. */
export function choicesFor(query: string, people: readonly Person[], taken: ReadonlySet<string>): Choice[] {
  if (query === "") return [];
  const matches = bestFirst(query, people).filter(({ user }) => !taken.has(user));
  const isUnknown = isUserId(query) && !taken.has(query) && matches[0]?.user !== query;
  return [...matches.slice(0, OFFERED_MAX), ...(isUnknown ? [{ ...personOf(query), isUnknown } as const] : [])];
}

/** Two people can have the same name, so the ID stands beside it. */
export function showChoice({ user, name, isUnknown }: Choice, verb = ""): HTMLElement[] {
  const hint = isUnknown ? "Unknown user ID" : name !== user && user;
  const title = h("span", { class: "title" }, h("span", {}, verb, h("b", { dir: "auto" }, name)), hint && h("span", { class: "hint", dir: "auto" }, hint));
  return [avatar(directWith(user)), title];
}

let count = 0;

/** The list of choices that belongs to a text field, which keeps the focus. */
export class PeoplePicker {
  readonly element: HTMLUListElement;
  readonly #field: HTMLElement;
  readonly #choose: (choice: Choice) => void;
  #query = "";
  #choices: readonly Choice[] = [];
  /** What Enter takes. */
  #active: string | undefined;
  /** The user has moved there with the arrow keys. */
  #isDeliberate = false;
  #shows = "";

  constructor(label: string, field: HTMLElement, choose: (choice: Choice) => void) {
    this.element = h("ul", { class: "completions", role: "listbox", "aria-label": label, id: `people-${++count}`, hidden: true });
    this.#field = field;
    this.#choose = choose;
    field.setAttribute("aria-autocomplete", "list");
    field.setAttribute("aria-controls", this.element.id);
    // The field keeps the focus, and a phone its keyboard.
    this.element.addEventListener("mousedown", (event) => event.preventDefault());
  }

  get isOpen(): boolean {
    return this.#choices.length > 0;
  }

  /** `preferred` is the user whom Enter takes, unless the arrow keys have chosen another one for the same query. */
  show(query: string, choices: readonly Choice[], preferred: string | undefined): void {
    this.#isDeliberate &&= query === this.#query && choices.some(({ user }) => user === this.#active);
    if (!this.#isDeliberate) this.#active = preferred;
    [this.#query, this.#choices] = [query, choices];
    this.#render();
  }

  close(): void {
    this.show("", [], undefined);
  }

  /** True: the key has moved in the list, or made a choice. */
  key({ key }: KeyboardEvent): boolean {
    const { length } = this.#choices;
    const index = this.#choices.findIndex(({ user }) => user === this.#active);
    const active = this.#choices[index];
    if (length > 0 && (key === "ArrowDown" || key === "ArrowUp")) {
      this.#active = this.#choices.at(key === "ArrowDown" ? (index + 1) % length : Math.max(0, index) - 1)?.user;
      this.#isDeliberate = true;
      this.#render();
      this.element.querySelector('[aria-selected="true"]')?.scrollIntoView({ block: "nearest" });
      return true;
    }
    if (active === undefined || (key !== "Enter" && key !== "Tab")) return false;
    this.#choose(active);
    return true;
  }

  #render(): void {
    const shows = JSON.stringify([this.#choices, this.#active]);
    // A redraw between the press and the release would lose the click.
    if (shows === this.#shows) return;
    this.#shows = shows;
    const option = (choice: Choice, index: number): HTMLElement => {
      const attributes = { role: "option", id: `${this.element.id}-${index}`, "aria-selected": String(choice.user === this.#active) };
      return h("li", { ...attributes, onclick: () => this.#choose(choice) }, ...showChoice(choice));
    };
    this.element.replaceChildren(...this.#choices.map(option));
    this.element.hidden = !this.isOpen;
    const active = this.element.querySelector('[aria-selected="true"]');
    if (active) this.#field.setAttribute("aria-activedescendant", active.id);
    else this.#field.removeAttribute("aria-activedescendant");
  }
}
