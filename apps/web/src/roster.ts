/** The members of the open group, shared by the member list and the mentions. A read fetches them if they may have changed. */
import type { ChatClient, Member } from "chatcells";
import { may } from "chatcells/ui";

/** A large group reports no changes of other members, so its list is fetched again by age: every 3 s for 300, and every 100 s for 10,000. */
const FRESH_MS_PER_MEMBER = 10;
const LARGE_MEMBERS_MIN = 256;
/** A group that has shrunk still behaves like a large one. */
const FRESH_MS = 10_000;
/** The pause after a failed request. */
const RETRY_MS = 3_000;

export interface Roster {
  /** `undefined` until the first response. */
  readonly members: readonly Member[] | undefined;
  /** Why the last request failed. */
  readonly error?: unknown;
}

interface Kept {
  readonly conv: string;
  roster: Roster;
  /** What the client knew of the group when the last request began. */
  basis: readonly unknown[];
  staleAt: number;
  isFetching: boolean;
}

let kept: Kept | undefined;
const listeners = new Set<() => void>();

/** Calls `listener` after each response. Returns a function that unsubscribes. */
export function onRoster(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function rosterOf(chat: ChatClient, conv: string): Roster {
  const isHidden = !may(chat, conv, "listMembers");
  if (isHidden || kept?.conv !== conv) kept = { conv, roster: { members: undefined }, basis: [], staleAt: 0, isFetching: false };
  if (isHidden) return kept.roster;
  const entry = kept;
  const basis = [chat.connection, chat.conversation(conv)?.members, chat.notices(conv).at(-1), chat.role(conv)];
  const isStale = entry.staleAt <= Date.now() || basis.some((part, index) => part !== entry.basis[index]);
  if (isStale && !entry.isFetching && chat.connection.state === "live") {
    entry.basis = basis;
    void fetchMembers(chat, entry);
  }
  return entry.roster;
}

/** To be called after the user has changed the members. */
export function invalidateRoster(): void {
  if (kept) kept.basis = [];
  for (const listener of listeners) listener();
}

/** The members of the group that was open last. */
export function recentMembers(): string[] {
  return kept?.roster.members?.map(({ user }) => user) ?? [];
}

async function fetchMembers(chat: ChatClient, entry: Kept): Promise<void> {
  entry.isFetching = true;
  try {
    const members = await chat.members(entry.conv);
    entry.roster = { members };
    entry.staleAt = Date.now() + (members.length < LARGE_MEMBERS_MIN ? FRESH_MS : members.length * FRESH_MS_PER_MEMBER);
  } catch (error) {
    const isOut = (error as { code?: number }).code === 404;
    entry.roster = { members: isOut ? undefined : entry.roster.members, error };
    entry.staleAt = Date.now() + RETRY_MS;
  }
  entry.isFetching = false;
  for (const listener of listeners) listener();
}
