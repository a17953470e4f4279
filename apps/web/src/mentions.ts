/** Completes `@name` in a composer, and tells which members a text mentions. */
import type { ChatClient } from "chatcells";
import { defined } from "./defined.ts";
import { h } from "./dom.ts";
import { findMentions } from "./highlight.ts";
import { avatar } from "./people.ts";
import { directWith, userOf } from "./place.ts";
import { displayName, onProfiles } from "./profiles.ts";

const OFFERED_MAX = 6;
/** The server reads no more of a body. */
const MENTIONS_MAX = 64;
/** Each name costs a profile lookup, so the further members of a large group are found by their ID only. */
const NAMED_MAX = 256;
/** Members join and leave while a conversation is open. */
const MEMBERS_FRESH_MS = 10_000;

let count = 0;

export class Mentions {
  readonly element = h("ul", { class: "completions", role: "listbox", "aria-label": "People to mention", id: `mentions-${++count}`, hidden: true });
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #field: HTMLTextAreaElement;
  /** The users that were chosen for this text, with the name that was inserted. Two members can have the same name. */
  readonly #chosen = new Map<string, string>();
  #members: readonly string[] = [];
  #loadedAt = 0;
  #offered: readonly string[] = [];
  #active = 0;
  /** The position of the `@` for which Escape closed the list. */
  #dismissed: number | undefined;
  readonly close = onProfiles(() => this.update());

  constructor(chat: ChatClient, place: string, field: HTMLTextAreaElement) {
    this.#chat = chat;
    this.#place = place;
    this.#field = field;
    field.setAttribute("aria-autocomplete", "list");
    field.setAttribute("aria-controls", this.element.id);
    for (const event of ["input", "click", "focus", "blur"]) field.addEventListener(event, () => this.update());
    field.addEventListener("keyup", (event) => /^(ArrowLeft|ArrowRight|Home|End)$/.test(event.key) && this.update());
    // The field keeps the focus, and a phone its keyboard.
    this.element.addEventListener("mousedown", (event) => event.preventDefault());
  }

  /** Starts another text, which mentions these users already. */
  reset(users: readonly string[] = []): void {
    this.#chosen.clear();
    for (const user of users) this.#chosen.set(user, displayName(user));
    this.update();
  }

  /** The users that were chosen or typed in full, and still stand in the text. */
  in(text: string): string[] {
    if (!text.includes("@")) return [];
    const stands = (...names: string[]): boolean => findMentions(text, names).length > 0;
    const chosen = [...this.#chosen].filter(([user, name]) => stands(name, user));
    // "@Ann Lee" does not mention Ann.
    const rest = chosen.reduce((rest, [, name]) => rest.replaceAll(`@${name}`, " "), text);
    const typed = this.#members.filter((user, index) => findMentions(rest, namesOf(user, index)).length > 0);
    return [...new Set([...chosen.map(([user]) => user), ...typed])].slice(0, MENTIONS_MAX);
  }

  /** True: the list has used the key. */
  key(event: KeyboardEvent): boolean {
    const { length } = this.#offered;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (length === 0 || event.shiftKey) return false;
    if (step !== undefined) this.#show(this.#offered, (this.#active + step + length) % length);
    else if (event.key === "Enter" || event.key === "Tab") this.#choose(defined(this.#offered[this.#active]));
    else if (event.key === "Escape") this.#dismiss();
    else return false;
    event.preventDefault();
    event.stopPropagation();
    return true;
  }

  update(): void {
    if (this.#field.value.includes("@")) void this.#load();
    const begun = this.#begun();
    if (begun?.at !== this.#dismissed) this.#dismissed = undefined;
    if (begun === undefined || this.#dismissed !== undefined || document.activeElement !== this.#field) {
      this.#show([], 0);
      return;
    }
    const fits = (name: string): boolean => ` ${name.toLowerCase()}`.includes(` ${begun.prefix.toLowerCase()}`);
    const offered = this.#members.filter((user, index) => namesOf(user, index).some(fits)).slice(0, OFFERED_MAX);
    this.#show(offered, Math.max(0, offered.indexOf(this.#offered[this.#active] ?? "")));
  }

  /** The `@word` that ends at the caret. The `@` of an email address does not count. */
  #begun(): { at: number; prefix: string } | undefined {
    const { value, selectionEnd } = this.#field;
    const match = /(?<=^|[\s(])@([^\s@]{0,128})$/.exec(value.slice(0, selectionEnd));
    return match ? { at: match.index, prefix: defined(match[1]) } : undefined;
  }

  #dismiss(): void {
    this.#dismissed = this.#begun()?.at;
    this.#show([], 0);
  }

  #choose(user: string): void {
    const begun = this.#begun();
    if (begun === undefined) return;
    this.#chosen.set(user, displayName(user));
    this.#field.setRangeText(`@${displayName(user)} `, begun.at, this.#field.selectionEnd, "end");
    this.#field.dispatchEvent(new Event("input"));
  }

  #show(offered: readonly string[], active: number): void {
    [this.#offered, this.#active] = [offered, active];
    const option = (user: string, index: number): HTMLElement =>
      h(
        "li",
        { role: "option", id: `${this.element.id}-${index}`, "aria-selected": String(index === active), onclick: () => this.#choose(user) },
        avatar(directWith(user)),
        h("b", { dir: "auto" }, displayName(user)),
        displayName(user) !== user && h("span", { class: "hint", dir: "auto" }, user),
      );
    this.element.replaceChildren(...offered.map(option));
    this.element.hidden = offered.length === 0;
    if (offered.length > 0) this.#field.setAttribute("aria-activedescendant", `${this.element.id}-${active}`);
    else this.#field.removeAttribute("aria-activedescendant");
  }

  async #load(): Promise<void> {
    if (Date.now() - this.#loadedAt < MEMBERS_FRESH_MS) return;
    this.#loadedAt = Date.now();
    const other = userOf(this.#place);
    try {
      const users = other === undefined ? (await this.#chat.members(this.#place)).map(({ user }) => user) : [other];
      this.#members = users.filter((user) => user !== this.#chat.user);
      // A large group takes many requests, so it is loaded once.
      if (users.length > NAMED_MAX) this.#loadedAt = Infinity;
      this.update();
    } catch (error) {
      console.warn("failed to load the members for mentions:", error);
    }
  }
}

function namesOf(user: string, index: number): string[] {
  return index < NAMED_MAX ? [user, displayName(user)] : [user];
}
