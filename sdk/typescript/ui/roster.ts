/** The members of a group. They are fetched again whenever they may have changed. */
import type { ChatClient, Member } from "../client/types.ts";
import { every, isSame, Model, type Stop } from "./model.ts";
import { may } from "./permissions.ts";

/** A large group reports no changes of other members, so its list is fetched again by age: every 3 s for 300, and every 100 s for 10,000. */
const FRESH_MS_PER_MEMBER = 10;
const LARGE_MEMBERS_MIN = 256;
/** A group that has shrunk still behaves like a large one. */
const FRESH_MS = 10_000;
/** The pause after a failed request. */
const RETRY_MS = 3_000;
const CHECK_MS = 1_000;

export interface RosterState {
  /** `undefined` until the first response, and while a rule hides them. */
  readonly members: readonly Member[] | undefined;
  /** Why the last request failed. */
  readonly error?: unknown;
}

export class Roster extends Model<RosterState> {
  readonly #chat: ChatClient;
  readonly #conv: string;
  #fetched: RosterState = { members: undefined };
  /** What the client knew of the group when the last request began. */
  #basis: readonly unknown[] = [];
  #staleAt = 0;
  #isFetching = false;

  constructor(chat: ChatClient, conv: string) {
    super();
    this.#chat = chat;
    this.#conv = conv;
  }

  protected compute(): RosterState {
    return may(this.#chat, this.#conv, "listMembers") ? this.#fetched : { members: undefined };
  }

  protected override start(): Stop[] {
    const check = (): void => void this.#fetchIfStale();
    check();
    const stop = this.#chat.listen((update) => {
      if (update.kind === "confirmed") this.#basis = [];
      check();
      this.changedSoon();
    });
    return [stop, every(CHECK_MS, check)];
  }

  async #fetchIfStale(): Promise<void> {
    const [chat, conv] = [this.#chat, this.#conv];
    if (this.#isFetching || chat.connection.state !== "live" || conv.startsWith("user:") || !may(chat, conv, "listMembers")) return;
    const basis = [chat.connection, chat.conversation(conv)?.members, chat.notices(conv).at(-1), chat.role(conv)];
    if (this.#staleAt > Date.now() && isSame(basis, this.#basis)) return;
    [this.#basis, this.#isFetching] = [basis, true];
    try {
      const members = await chat.members(conv);
      this.#fetched = { members };
      this.#staleAt = Date.now() + (members.length < LARGE_MEMBERS_MIN ? FRESH_MS : members.length * FRESH_MS_PER_MEMBER);
    } catch (error) {
      this.#fetched = { members: (error as { code?: number }).code === 404 ? undefined : this.#fetched.members, error };
      this.#staleAt = Date.now() + RETRY_MS;
    }
    this.#isFetching = false;
    this.changed();
    if (this.isActive) await this.#fetchIfStale();
  }
}
