/** The messages that match a query, newest first. They follow edits and deletions. Call `loadMore` until the screen is full. */
import { bodyFiles, bodyMentions, bodyText } from "../client/bodies.ts";
import type { ClientMessage } from "../client/types.ts";
import { summarize } from "./body.ts";
import { findTerms, type Span, termsOf } from "./highlight.ts";
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";
import { type Hit, NewestFirst } from "./newest-first.ts";
import { placeOf } from "./place.ts";
import { english, type Translate, UserError } from "./translate.ts";

/** The pause in typing after which the server is asked. */
const PAUSE_MS = 250;
const PAGE_LEN = 20;
/** The server's limits for `q`. */
const TERMS_MAX = 8;
const QUERY_LEN_MAX = 256;
/** Characters of an excerpt before its first match, and in all. Two lines show fewer. */
const LEAD_LEN_MAX = 24;
const EXCERPT_LEN_MAX = 200;

/** As the whole query, it finds the messages that mention the user. */
export const OWN_MENTIONS = "@me";

export interface SearchResult {
  readonly place: string;
  readonly cseq: number;
  readonly message: ClientMessage;
}

export interface SearchState {
  readonly results: readonly SearchResult[];
  readonly isSearching: boolean;
  readonly hasMore: boolean;
  /** Some old history could not be searched. */
  readonly isIncomplete: boolean;
  /** Why the latest request has failed. `loadMore` tries again. */
  readonly error: unknown;
}

/** It serves one query, and starts shortly after it gets a subscriber. */
export class MessageSearch extends Model<SearchState> {
  readonly #models: ChatModels;
  readonly #query: string;
  readonly #scope: string | undefined;
  #running: { readonly results: NewestFirst; readonly signal: AbortSignal } | undefined;
  #hits: readonly Hit[] = [];
  #isSearching: boolean;
  #error: unknown;

  /** `scope` limits it to one conversation. */
  constructor(models: ChatModels, query: string, scope?: string) {
    super();
    this.#models = models;
    this.#query = query.trim();
    this.#scope = scope;
    const isTooLong = termsOf(query).length > TERMS_MAX || new TextEncoder().encode(this.#query).length > QUERY_LEN_MAX;
    this.#error = isTooLong ? new UserError("Search for at most {count} words, or shorter ones.", { count: TERMS_MAX }) : undefined;
    this.#isSearching = !isTooLong && termsOf(query).length > 0;
  }

  loadMore(): void {
    if (!this.#isSearching && this.state.hasMore) void this.#load();
  }

  /** A line of the message that begins shortly before the first match, and where the matches are in it. */
  excerpt({ body }: ClientMessage, t: Translate = english): { readonly text: string; readonly spans: readonly Span[] } {
    const terms = this.#terms;
    const lines = [summarize(body, t), ...bodyFiles(body).map(({ name }) => `📎 ${name}`)];
    const line = lines.find((line) => findTerms(line, terms).length > 0) ?? lines[0] ?? "";
    const first = findTerms(line, terms)[0]?.[0] ?? 0;
    const space = line.indexOf(" ", first - LEAD_LEN_MAX);
    const start = first <= LEAD_LEN_MAX ? 0 : space >= 0 && space < first ? space + 1 : first;
    const text = (start > 0 ? "…" : "") + line.slice(start, start + EXCERPT_LEN_MAX);
    return { text, spans: findTerms(text, terms) };
  }

  protected compute(): SearchState {
    const { chat, messages, changes } = this.#models;
    const results = this.#hits.flatMap(({ conv, cseq, rev }): SearchResult[] => {
      const [conversation, stored] = [chat.conversation(conv), messages.readable(conv, cseq)];
      const place = conversation ? placeOf(conversation) : conv;
      const message = stored && changes.message(place, stored);
      return message && !message.deleted && (message.rev === rev || this.#matches(message)) ? [{ place, cseq, message }] : [];
    });
    const { hasMore = false, isIncomplete = false } = this.#running?.results ?? {};
    return { results, isSearching: this.#isSearching, hasMore, isIncomplete, error: this.#error };
  }

  protected override start(): Stop[] {
    const models = this.#models;
    if (!this.#isSearching && !this.#running) return [];
    const ending = new AbortController();
    const filter = this.#query === OWN_MENTIONS ? { mentions: models.chat.user } : { q: this.#query };
    this.#running = { results: new NewestFirst(models, { ...filter, conv: this.#scope, signal: ending.signal }), signal: ending.signal };
    [this.#hits, this.#isSearching] = [[], true];
    const timer = setTimeout(() => void this.#load(), PAUSE_MS);
    const stop = models.messages.listen((conv) => this.#hits.some((hit) => hit.conv === conv) && this.changed());
    return [stop, models.changes.subscribe(this.changed), () => clearTimeout(timer), () => ending.abort()];
  }

  get #terms(): string[] {
    const { names, chat } = this.#models;
    return this.#query === OWN_MENTIONS ? [`@${names.state.nameOf(chat.user ?? "")}`] : termsOf(this.#query);
  }

  async #load(): Promise<void> {
    if (!this.#running) return;
    const { results, signal } = this.#running;
    [this.#isSearching, this.#error] = [true, undefined];
    this.changed();
    const [hits, error] = await results.next(PAGE_LEN).then(
      (hits): [Hit[], unknown] => [hits, undefined],
      (error): [Hit[], unknown] => [[], error],
    );
    if (signal.aborted) return;
    [this.#hits, this.#error, this.#isSearching] = [[...this.#hits, ...hits], error, false];
    this.changed();
  }

  /** After an edit, by the server's rules. */
  #matches({ body }: ClientMessage): boolean {
    if (this.#query === OWN_MENTIONS) return bodyMentions(body).includes(this.#models.chat.user ?? "");
    const parts = [bodyText(body) ?? "", ...bodyFiles(body).map(({ name }) => name)];
    return this.#terms.every((term) => parts.some((part) => findTerms(part, [term]).length > 0));
  }
}
