/**
 * Returns search results by time. The server returns them conversation by conversation.
 *
 * One search of all conversations settles a rare word. For a frequent one, each conversation is asked on its own, and only while it can
 * still have a newer hit than those that are about to be shown.
 */
import type { ChatClient, ClientConversation, FoundMessage, SearchPage, SearchQuery } from "../client/types.ts";
import type { ChatModels } from "./models.ts";

/** Up to this many hits are taken from the search of all conversations. It is the server's limit for a page. */
const RARE_LEN_MAX = 100;
const PARALLEL_REQUESTS_MAX = 6;

export interface Hit {
  readonly conv: string;
  readonly cseq: number;
  readonly ts: number;
  /** The revision that matched. */
  readonly rev: number;
}

interface Source {
  readonly conv: string;
  cursor?: string | undefined;
  /** None of its remaining hits is newer. */
  bound: number;
}

export class NewestFirst {
  readonly #chat: ChatClient;
  readonly #query: SearchQuery;
  readonly #models: ChatModels;
  readonly #seen = new Set<string>();
  readonly #waiting: Hit[] = [];
  /** The conversations that may have further hits. `undefined` before the first request. */
  #sources: Set<Source> | undefined;
  #isIncomplete = false;

  /** The message store gets the messages of every response. */
  constructor(models: ChatModels, query: SearchQuery) {
    this.#chat = models.chat;
    this.#query = query;
    this.#models = models;
  }

  get hasMore(): boolean {
    return this.#waiting.length > 0 || this.#sources?.size !== 0;
  }

  /** Some response has skipped old history that cannot be read. */
  get isIncomplete(): boolean {
    return this.#isIncomplete;
  }

  /** After a failure, another call continues. */
  async next(count: number): Promise<Hit[]> {
    this.#sources ??= new Set(await this.#start());
    for (;;) {
      this.#waiting.sort((a, b) => b.ts - a.ts || b.cseq - a.cseq);
      const oldest = this.#waiting[count - 1]?.ts ?? -Infinity;
      const due = [...this.#sources].filter(({ bound }) => bound >= oldest).sort((a, b) => b.bound - a.bound);
      if (due.length === 0) return this.#waiting.splice(0, count);
      await Promise.all(due.slice(0, PARALLEL_REQUESTS_MAX).map((source) => this.#advance(source, count + 1)));
    }
  }

  async #start(): Promise<Source[]> {
    const { conv } = this.#query;
    if (conv !== undefined) return [{ conv, bound: Infinity }];
    const found: FoundMessage[] = [];
    let cursor: string | undefined;
    do {
      const { messages, next } = await this.#search({ cursor, limit: RARE_LEN_MAX });
      found.push(...messages);
      cursor = next ?? undefined;
    } while (cursor !== undefined && found.length < RARE_LEN_MAX);
    if (cursor !== undefined || found.some(({ conv }) => !this.#chat.conversation(conv))) await this.#models.loadAllConversations();
    if (cursor === undefined) return [];
    const complete = new Set(found.map(({ conv }) => conv).filter((conv) => conv !== found.at(-1)?.conv));
    const open = this.#chat.conversations().filter(({ id, head }) => head > 0 && !complete.has(id));
    return open.map((conversation) => ({ conv: conversation.id, bound: newestTime(conversation) }));
  }

  async #advance(source: Source, limit: number): Promise<void> {
    try {
      const { messages, next } = await this.#search({ conv: source.conv, cursor: source.cursor, limit });
      source.cursor = next ?? undefined;
      source.bound = messages.at(-1)?.ts ?? source.bound;
      if (next !== null) return;
    } catch (error) {
      // The user has left that group meanwhile.
      if ((error as { code?: number }).code !== 404) throw error;
    }
    this.#sources?.delete(source);
  }

  async #search(position: SearchQuery): Promise<SearchPage> {
    const page = await this.#chat.search({ ...this.#query, ...position });
    this.#isIncomplete ||= !!page.incomplete;
    this.#take(page.messages);
    return page;
  }

  #take(messages: readonly FoundMessage[]): void {
    this.#models.messages.add(messages);
    for (const { conv, cseq, ts, rev } of messages) {
      if (this.#seen.has(`${conv} ${cseq}`)) continue;
      this.#seen.add(`${conv} ${cseq}`);
      this.#waiting.push({ conv, cseq, ts, rev });
    }
  }
}

/** An upper bound, also if the client does not have the newest message. */
function newestTime({ last, head }: ClientConversation): number {
  return last?.cseq === head ? last.ts : Number.MAX_SAFE_INTEGER;
}
