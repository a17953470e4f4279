/** Collects people by name or ID. An ID that is not known comes last, and is never chosen unless the user picks it. */
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";
import { bestFirst, exactMatch, isUserId, type Person } from "./people-match.ts";
import { UserError } from "./translate.ts";

/** More would hide the field on a phone. Typing on narrows them down. */
export const OFFERED_MAX = 6;

export interface Choice extends Person {
  /** It is only the typed text: the server accepts any ID, so a typing mistake would reach a stranger. */
  readonly isUnknown?: true;
}

export interface PickerState {
  readonly query: string;
  /** The best first. */
  readonly choices: readonly Choice[];
  /** The user whose name or ID the query is, if there is only one. Enter may choose this one. */
  readonly exact: string | undefined;
  readonly chosen: readonly Person[];
}

/** The best matches that are not `taken`, and then the text itself as an ID. */
export function choicesFor(models: ChatModels, query: string, taken: ReadonlySet<string>): Choice[] {
  if (query === "") return [];
  const matches = bestFirst(query, models.knownPeople()).filter(({ user }) => !taken.has(user));
  const isUnknown = isUserId(query) && !taken.has(query) && matches[0]?.user !== query;
  return [...matches.slice(0, OFFERED_MAX), ...(isUnknown ? [{ ...models.names.personOf(query), isUnknown } as const] : [])];
}

export class PeoplePicker extends Model<PickerState> {
  readonly #models: ChatModels;
  readonly #group: string | undefined;
  #query = "";
  #chosen: readonly Person[] = [];
  #hasListed = false;

  /** It does not offer the user, nor the members of `group`. */
  constructor(models: ChatModels, group?: string) {
    super();
    this.#models = models;
    this.#group = group;
  }

  setQuery(query: string): void {
    this.#query = query;
    // Offline, the contacts that are loaded have to do.
    if (!this.#hasListed) this.#models.loadAllConversations().then(this.changed, (error) => console.warn("chatcells: failed to list all contacts:", error));
    this.#hasListed = true;
    this.changed();
  }

  add({ user, name }: Person): void {
    if (!this.#taken.has(user)) this.#chosen = [...this.#chosen, { user, name }];
    this.#query = "";
    this.changed();
  }

  remove(user: string): void {
    this.#chosen = this.#chosen.filter((person) => person.user !== user);
    this.changed();
  }

  /** The chosen users, with one whom the query names for certain. It throws a `UserError` if the query holds any other text. */
  take(): string[] {
    const [query, exact] = [this.#query.trim(), this.#exact];
    if (exact && !this.#taken.has(exact.user)) this.add(exact);
    else if (exact || this.#taken.has(query)) throw new UserError("{name} is already included.", { name: exact?.name ?? query });
    else if (query !== "") throw new UserError("Choose a person from the list, or clear the field.");
    return this.#chosen.map(({ user }) => user);
  }

  protected compute(): PickerState {
    return { query: this.#query, choices: choicesFor(this.#models, this.#query.trim(), this.#taken), exact: this.#exact?.user, chosen: this.#chosen };
  }

  protected override start(): Stop[] {
    return [this.#models.names.subscribe(this.changed), ...(this.#group === undefined ? [] : [this.#models.roster(this.#group).subscribe(this.changed)])];
  }

  get #taken(): Set<string> {
    const members = this.#group === undefined ? [] : (this.#models.roster(this.#group).state.members ?? []);
    return new Set([this.#models.chat.user ?? "", ...[...members, ...this.#chosen].map(({ user }) => user)]);
  }

  /** Among all people: the name of a member must not fall through to a namesake. */
  get #exact(): Person | undefined {
    const query = this.#query.trim();
    return query === "" ? undefined : exactMatch(query, this.#models.knownPeople());
  }
}
