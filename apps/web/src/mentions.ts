/** Completes `@name` in a composer with the people picker, and finds the members that a text mentions. */
import type { ChatClient } from "chatcells";
import { bestFirst, defined, mentionedIn, otherOf, type Person } from "chatcells/ui";
import { OFFERED_MAX, PeoplePicker, personOf } from "./people-picker.ts";
import { onProfiles } from "./profiles.ts";
import { onRoster, rosterOf } from "./roster.ts";

/** The server reads no more of a body. */
const MENTIONS_MAX = 64;

export class Mentions {
  readonly element: HTMLElement;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #field: HTMLTextAreaElement;
  readonly #picker: PeoplePicker;
  readonly #unsubscribe = [onProfiles(() => this.update()), onRoster(() => this.update())];
  /** The users that were chosen for this text, with the name that was inserted. */
  #chosen: Person[] = [];
  /** The position of the `@` for which Escape closed the list. */
  #dismissed: number | undefined;

  constructor(chat: ChatClient, place: string, field: HTMLTextAreaElement) {
    this.#chat = chat;
    this.#place = place;
    this.#field = field;
    this.#picker = new PeoplePicker("People to mention", field, (person) => this.#choose(person));
    this.element = this.#picker.element;
    for (const event of ["input", "click", "focus", "blur"]) field.addEventListener(event, () => this.update());
    field.addEventListener("keyup", (event) => /^(ArrowLeft|ArrowRight|Home|End)$/.test(event.key) && this.update());
  }

  close(): void {
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
  }

  /** Starts another text, which mentions these users already. */
  reset(users: readonly string[] = []): void {
    this.#chosen = users.map(personOf);
    this.update();
  }

  /** The users that were chosen or typed in full, and still stand in the text. */
  in(text: string): string[] {
    return text.includes("@") ? mentionedIn(text, this.#members(), this.#chosen).slice(0, MENTIONS_MAX) : [];
  }

  /** True: the list has used the key. */
  key(event: KeyboardEvent): boolean {
    if (!this.#picker.isOpen || event.shiftKey) return false;
    if (event.key === "Escape") this.#dismiss();
    else if (!this.#picker.key(event)) return false;
    event.preventDefault();
    event.stopPropagation();
    return true;
  }

  update(): void {
    // Also for a pasted text, so that the names are known when it is sent.
    const members = this.#field.value.includes("@") ? this.#members() : [];
    const begun = this.#begun();
    if (begun?.at !== this.#dismissed) this.#dismissed = undefined;
    if (begun === undefined || this.#dismissed !== undefined || document.activeElement !== this.#field) {
      this.#picker.close();
      return;
    }
    const choices = bestFirst(begun.prefix, members, "wordPrefix").slice(0, OFFERED_MAX);
    this.#picker.show(begun.prefix, choices, choices[0]?.user);
  }

  /** Until the list of members is there, the stored one and the senders of the loaded messages stand in. */
  #members(): Person[] {
    const other = otherOf(this.#chat, this.#place);
    const members = other === undefined ? rosterOf(this.#chat, this.#place).members?.map(({ user }) => user) : [other];
    const users = members ?? new Set([...(this.#chat.knownMembers(this.#place) ?? []), ...this.#chat.messages(this.#place).flatMap(({ from, system }) => (system ? [] : [from]))]);
    return [...users].filter((user) => user !== this.#chat.user).map(personOf);
  }

  /** The `@word` that ends at the caret. The `@` of an email address does not count. */
  #begun(): { at: number; prefix: string } | undefined {
    const { value, selectionEnd } = this.#field;
    const match = /(?<=^|[\s(])@([^\s@]{0,128})$/.exec(value.slice(0, selectionEnd));
    return match ? { at: match.index, prefix: defined(match[1]) } : undefined;
  }

  #dismiss(): void {
    this.#dismissed = this.#begun()?.at;
    this.#picker.close();
  }

  #choose(person: Person): void {
    const begun = this.#begun();
    if (begun === undefined) return;
    this.#chosen.push(person);
    this.#field.setRangeText(`@${person.name} `, begun.at, this.#field.selectionEnd, "end");
    this.#field.dispatchEvent(new Event("input"));
  }
}
