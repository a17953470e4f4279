/** The list of conversations, newest activity first, with its archive, its filter and its search by name. Call `loadMore` until the screen is full. */
import type { ClientConversation, Connection, PendingChange } from "../client/types.ts";
import type { ShownConversation } from "./change-effects.ts";
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";
import { isMuted, titleOf } from "./people.ts";
import { bestFirst, exactMatch } from "./people-match.ts";
import { type Choice, choicesFor } from "./people-picker.ts";
import { placeOf } from "./place.ts";

/** So many rows come in at a time: more than a tall screen shows. It is also the server's limit for a page. */
const STEP = 100;

export interface ListFilter {
  /** Finds conversations by name, also archived ones, and people to start one with. */
  readonly query: string;
  /** Leaves only the unread conversations. It requires the feature `views`, and does not apply to a query. */
  readonly isUnreadOnly: boolean;
  /** The open conversation. It stays among the unread ones while it is being read. */
  readonly current?: string | undefined;
}

export interface ListState extends ListFilter {
  readonly chats: readonly ShownConversation[];
  readonly archived: readonly ShownConversation[];
  /** Of the archived conversations that are known. Those with unread messages always are. */
  readonly archivedCount: number;
  readonly archivedUnread: number;
  readonly archivedMentions: number;
  /** Groups that wait in the outbox. */
  readonly newGroups: readonly PendingChange[];
  /** People who match the query, and have no chat with the user yet. */
  readonly people: readonly Choice[];
  /** Nothing more can be loaded. */
  readonly isComplete: boolean;
  /** Why the latest request has failed. The next connection or filter tries again. */
  readonly error: unknown;
}

/** One list of the server, read over one connection: a snapshot in between unlists what was found. `null`: that was its last page. */
interface Paging {
  readonly connection: Connection;
  cursor?: string | null | undefined;
  isLoading?: boolean;
  error?: unknown;
}

export function isUnread({ unread, marked }: ClientConversation): boolean {
  return unread > 0 || marked === true;
}

export class ChatList extends Model<ListState> {
  readonly #models: ChatModels;
  readonly #pagings = new Map<"all" | "unread" | "archived", Paging>();
  #filter: ListFilter = { query: "", isUnreadOnly: false };
  #limit = STEP;
  #hasHiddenRows = false;

  constructor(models: ChatModels) {
    super();
    this.#models = models;
  }

  setFilter(filter: Partial<ListFilter>): void {
    this.#filter = { ...this.#filter, ...filter };
    if (filter.isUnreadOnly !== undefined) this.#pagings.delete(this.#kind);
    // Offline, the conversations that are loaded have to do.
    if (filter.query?.trim()) this.#models.loadAllConversations().catch((error) => console.warn("chatcells: failed to list all chats:", error));
    this.changed();
  }

  /** Call it after each new state and each scroll, while the end of the list is near the screen. */
  loadMore(): void {
    const before = this.state;
    this.changed();
    // The view has measured rows that are out of date, and asks again.
    if (this.state.chats.length !== before.chats.length || this.state.archived.length !== before.archived.length) return;
    if (this.#hasHiddenRows) {
      this.#limit += STEP;
      this.changed();
    } else {
      void this.#fetch(this.#kind);
    }
  }

  /** The place of the conversation whose name or user ID is the query, if there is only one. */
  exact(): string | undefined {
    const match = exactMatch(this.#filter.query.trim(), this.#named(this.#models.chat.conversations()));
    return match && placeOf(match.conversation);
  }

  protected compute(): ListState {
    const { chat, changes } = this.#models;
    const [query, kind] = [this.#filter.query.trim(), this.#kind];
    const { waiting, confirmed } = changes.state;
    const all = waiting.length + confirmed.length > 0 ? chat.conversations().map((conversation) => changes.conversation(conversation)) : chat.conversations();
    const matching = kind === "unread" ? all.filter((conversation) => isUnread(conversation) || placeOf(conversation) === this.#filter.current) : all;
    const chats = query === "" ? matching.filter(({ archived }) => !archived) : bestFirst(query, this.#named(all)).map(({ conversation }) => conversation);
    const archived = query === "" ? matching.filter(({ archived }) => archived) : [];
    const paging = this.#paging(kind);
    this.#hasHiddenRows = Math.max(chats.length, archived.length) > this.#limit;
    return {
      ...this.#filter,
      chats: chats.slice(0, this.#limit),
      archived: archived.slice(0, this.#limit),
      archivedCount: archived.length,
      archivedUnread: archived.reduce((sum, conversation) => sum + (isMuted(conversation) ? 0 : conversation.unread), 0),
      archivedMentions: archived.reduce((sum, { mentions = 0 }) => sum + mentions, 0),
      newGroups: waiting.filter(({ command }) => command.t === "mk"),
      people: query === "" ? [] : choicesFor(this.#models, query, new Set(all.flatMap((conversation) => conversation.with ?? []))),
      isComplete: !this.#hasHiddenRows && paging.cursor === null,
      error: paging.error,
    };
  }

  protected override start(): Stop[] {
    const { chat, changes, names } = this.#models;
    const update = (): void => {
      if (chat.features.includes("views")) void this.#fetch("archived");
      this.changedSoon();
    };
    update();
    return [chat.listen(update), changes.subscribe(this.changedSoon), names.subscribe(this.changedSoon)];
  }

  get #kind(): "all" | "unread" {
    return this.#filter.isUnreadOnly && this.#filter.query.trim() === "" ? "unread" : "all";
  }

  #named(conversations: readonly ShownConversation[]): { conversation: ShownConversation; user: string | undefined; name: string }[] {
    const { nameOf } = this.#models.names.state;
    return conversations.map((conversation) => ({ conversation, user: conversation.with, name: titleOf(placeOf(conversation), conversation, { nameOf }) }));
  }

  #paging(kind: "all" | "unread" | "archived"): Paging {
    const { connection } = this.#models.chat;
    const before = this.#pagings.get(kind);
    const paging = before?.connection === connection ? before : { connection };
    this.#pagings.set(kind, paging);
    return paging;
  }

  /** `archived` lists only the unread ones, all at once: they can lie behind any number of newer conversations. */
  async #fetch(kind: "all" | "unread" | "archived"): Promise<void> {
    const [{ chat }, paging] = [this.#models, this.#paging(kind)];
    if (chat.connection.state !== "live" || paging.isLoading || paging.error || paging.cursor === null) return;
    paging.isLoading = true;
    try {
      if (kind === "all") paging.cursor = (await chat.loadConversations()) ? undefined : null;
      else paging.cursor = (await chat.findConversations({ unread: true, archived: kind === "archived" || undefined, cursor: paging.cursor, limit: STEP })).next;
    } catch (error) {
      paging.error = error;
    }
    paging.isLoading = false;
    const before = this.state;
    this.changed();
    // A page without new rows causes no new state, so the view would not ask again.
    if (this.isActive && (kind === "archived" || (this.state === before && kind === this.#kind))) await this.#fetch(kind);
  }
}
