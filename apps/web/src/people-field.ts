/** A form field that collects several people with the people picker. */
import type { ChatClient } from "chatcells";
import { exactMatch, type Person } from "chatcells/ui";
import { loadAllConversations } from "./all-conversations.ts";
import { h, iconButton } from "./dom.ts";
import { choicesFor, knownPeople, PeoplePicker } from "./people-picker.ts";
import { onProfiles } from "./profiles.ts";

export class PeopleField {
  readonly element: HTMLElement;
  readonly #chat: ChatClient;
  readonly #members: () => readonly string[];
  readonly #input = h("input", { type: "text", dir: "auto", autocomplete: "off", autocapitalize: "none", spellcheck: "false", placeholder: "Name or user ID" });
  readonly #chips = h("ul", { class: "chosen", "aria-label": "Chosen people", hidden: true });
  readonly #problem = h("p", { class: "danger hint", role: "alert" });
  readonly #picker = new PeoplePicker("People", this.#input, (choice) => this.#add(choice));
  readonly #chosen = new Map<string, HTMLElement>();
  readonly close = onProfiles(() => this.#update());

  /** `members` returns the users who are in the group already. */
  constructor(chat: ChatClient, label: string, members: () => readonly string[]) {
    this.#chat = chat;
    this.#members = members;
    this.element = h("div", { class: "people-field" }, h("label", {}, label, this.#input), this.#picker.element, this.#problem, this.#chips);
    this.#input.addEventListener("keydown", (event) => this.#keyPressed(event));
    this.#input.addEventListener("input", () => {
      this.#problem.textContent = "";
      this.#update();
    });
    // Offline, the contacts that are loaded have to do.
    this.#input.addEventListener("focus", () => loadAllConversations(chat).then(() => this.#update(), console.warn), { once: true });
  }

  /** The chosen users. `undefined`: the field holds a text that names no one for certain, and says so. */
  take(): string[] | undefined {
    const exact = this.#exact(knownPeople(this.#chat));
    if (this.#query === "" || (exact && !this.#taken().has(exact.user))) {
      if (exact) this.#add(exact);
      return [...this.#chosen.keys()];
    }
    const isTaken = exact !== undefined || this.#taken().has(this.#query);
    this.#problem.textContent = isTaken ? `${exact?.name ?? this.#query} is already included.` : "Choose a person from the list, or clear the field.";
    this.#input.focus();
    return undefined;
  }

  clear(): void {
    for (const user of this.#chosen.keys()) this.#remove(user);
  }

  get #query(): string {
    return this.#input.value.trim();
  }

  #taken(): Set<string> {
    return new Set([...this.#members(), ...this.#chosen.keys()]);
  }

  /** Among all people: the name of a member must not fall through to a namesake. */
  #exact(people: readonly Person[]): Person | undefined {
    return this.#query === "" ? undefined : exactMatch(this.#query, people);
  }

  #update(): void {
    const people = this.#query === "" ? [] : knownPeople(this.#chat);
    this.#picker.show(this.#query, choicesFor(this.#query, people, this.#taken()), this.#exact(people)?.user);
  }

  #keyPressed(event: KeyboardEvent): void {
    if (event.isComposing || event.shiftKey) return;
    if (this.#picker.key(event)) event.preventDefault();
  }

  #add({ user, name }: Person): void {
    const label = name === user ? user : `${name} (${user})`;
    const chip = h("li", {}, h("span", { dir: "auto" }, label), iconButton("close", `Remove ${label}`, () => this.#remove(user)));
    this.#chosen.set(user, chip);
    this.#chips.append(chip);
    this.#chips.hidden = false;
    this.#input.value = this.#problem.textContent = "";
    this.#input.focus();
    this.#update();
  }

  #remove(user: string): void {
    this.#chosen.get(user)?.remove();
    this.#chosen.delete(user);
    this.#chips.hidden = this.#chosen.size === 0;
    this.#input.focus();
    this.#update();
  }
}
