/** Decides which people a typed text means, for new chats, members and mentions alike. */
import { findMentions, fold } from "./highlight.ts";

export interface Person {
  readonly user: string;
  /** As the user is shown. */
  readonly name: string;
}

/** From the best match to none. Only the first two are exact. */
const RANKS = { id: 0, equal: 1, prefix: 2, wordPrefix: 3, part: 4, none: 5 } as const;

/** The matching entries, the best first, and otherwise in their given order. A group has a name and no `user`. */
export function bestFirst<Entry extends Partial<Person>>(query: string, entries: readonly Entry[], worst: "wordPrefix" | "part" = "part"): Entry[] {
  const ranked = entries.map((entry) => ({ entry, rank: rankOf(query, entry) })).filter(({ rank }) => rank <= RANKS[worst]);
  return ranked.sort((a, b) => a.rank - b.rank).map(({ entry }) => entry);
}

/** The entry whose ID or name was typed in full. `undefined` also if several have that name. */
export function exactMatch<Entry extends Partial<Person>>(query: string, entries: readonly Entry[]): Entry | undefined {
  const [first, second] = bestFirst(query, entries);
  if (first === undefined) return undefined;
  const rank = rankOf(query, first);
  return rank <= RANKS.equal && (second === undefined || rankOf(query, second) > rank) ? first : undefined;
}

/** The users whom `@id` or `@name` stands for. The longest one counts, so "@Ann Lee" does not mention Ann. `chosen` settles equal names. */
export function mentionedIn(text: string, people: readonly Person[], chosen: readonly Person[]): string[] {
  const byStart = new Map<number, { end: number; rank: number; users: Set<string> }>();
  const consider = (user: string, label: string, rank: number): void => {
    for (const [start, end] of text.includes(`@${label}`) ? findMentions(text, [label]) : []) {
      const best = byStart.get(start);
      if (best === undefined || end > best.end || (end === best.end && rank < best.rank)) byStart.set(start, { end, rank, users: new Set([user]) });
      else if (end === best.end && rank === best.rank) best.users.add(user);
    }
  };
  for (const { user, name } of chosen) for (const label of [name, user]) consider(user, label, 0);
  for (const { user, name } of people) {
    consider(user, user, 1);
    consider(user, name, 2);
  }
  const certain = [...byStart].sort(([a], [b]) => a - b).flatMap(([, { rank, users }]) => (rank === 0 || users.size === 1 ? [...users] : []));
  return [...new Set(certain)];
}

/** By the server's rules. */
export function isUserId(user: string): boolean {
  return /^\P{Cc}+$/u.test(user) && new TextEncoder().encode(user).length <= 128;
}

function rankOf(query: string, { user, name }: Partial<Person>): number {
  if (user === query) return RANKS.id;
  const texts = [user, name].flatMap((text) => (text === undefined ? [] : [fold(text)]));
  if (texts.includes(fold(query))) return RANKS.equal;
  const [wanted, ...plain] = [fold(query), ...texts].map(withoutAccents) as [string, ...string[]];
  if (plain.some((text) => text.startsWith(wanted))) return RANKS.prefix;
  if (plain.some((text) => text.includes(` ${wanted}`))) return RANKS.wordPrefix;
  return plain.some((text) => text.includes(wanted)) ? RANKS.part : RANKS.none;
}

function withoutAccents(text: string): string {
  return text.normalize("NFD").replace(/[\u0300-\u036f]/g, "").normalize("NFC");
}
