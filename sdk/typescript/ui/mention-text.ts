/** A text in which each chosen mention is a range that belongs to a user, so that neither a namesake nor a new name can change whom it means. */
import { findMentions } from "./highlight.ts";
import { mentionedIn, type Person } from "./people-match.ts";

/** The server reads no more of a body. */
const MENTIONS_MAX = 64;

/** `@name` stands at `at`. A mention without `at` came with an edited message whose text does not show it. */
export interface Mention extends Person {
  readonly at?: number | undefined;
}

export interface MentionText {
  readonly text: string;
  readonly mentions: readonly Mention[];
}

export const NO_TEXT: MentionText = { text: "", mentions: [] };

/** The text of a sent message, with the ranges of the people whom it mentions. */
export function mentionText(text: string, people: readonly Person[]): MentionText {
  const labelled = people.map(({ user, name }) => ({ user, name: findMentions(text, [name]).length > 0 ? name : user }));
  const mentions = locate(text, [], labelled);
  // A person who has been renamed since gets the next `@word` that is left.
  const words = [...text.matchAll(/(?:^|[\s(])@([\p{L}\p{N}_-]+)/gu)].map(({ 0: all, 1: name = "", index }) => ({ name, at: index + all.indexOf("@") }));
  const free = words.filter((word) => !mentions.some(({ at }) => at === word.at));
  return { text, mentions: mentions.map((mention) => (mention.at === undefined ? { ...mention, ...free.shift() } : mention)) };
}

/** Moves the mentions with the text around them. `caret`, its position after the change, settles which of two equal parts was changed. */
export function withText(before: MentionText, text: string, caret?: number): MentionText {
  const old = before.text;
  const count = (max: number, isEqual: (offset: number) => boolean): number => {
    let length = 0;
    while (length < max && isEqual(length)) length++;
    return length;
  };
  const shorter = Math.min(old.length, text.length);
  const sameEnd = (max: number): number => count(max, (offset) => old.at(-1 - offset) === text.at(-1 - offset));
  const afterCaret = sameEnd(Math.min(shorter, text.length - (caret ?? text.length)));
  const start = count(shorter - afterCaret, (offset) => old[offset] === text[offset]);
  const end = old.length - sameEnd(shorter - start);
  const [kept, touched]: [Mention[], Mention[]] = [[], []];
  for (const mention of before.mentions) {
    const { at: was, name } = mention;
    const at = was === undefined || was + name.length < start ? was : was >= end ? was + text.length - old.length : -1;
    if (at === undefined || findMentions(text, [name]).some(([from]) => from === at)) kept.push({ ...mention, at });
    else touched.push(mention);
  }
  // A mention that was pasted back, or replaced along with the whole text, still means the same user.
  return { text, mentions: [...kept, ...locate(text, kept, touched).filter(({ at }) => at !== undefined)] };
}

/** The `@word` that ends at the caret. The `@` of an email address does not count. */
export function begunMention(text: string, caret: number): { readonly at: number; readonly prefix: string } | undefined {
  const prefix = /(?:^|[\s(])@([^\s@]{0,128})$/.exec(text.slice(0, caret))?.[1];
  return prefix === undefined ? undefined : { at: caret - prefix.length - 1, prefix };
}

/** Replaces `text.slice(at, end)` with a mention and a space. */
export function withMention({ text, mentions }: MentionText, { user, name }: Person, at: number, end: number): MentionText {
  const label = `@${name} `;
  const others = mentions.filter((other) => other.at === undefined || other.at + other.name.length < at || other.at >= end);
  return { text: text.slice(0, at) + label + text.slice(end), mentions: [...shifted(others, end, at + label.length - end), { user, name, at }] };
}

/** One text with each of these on a line of its own. */
export function joined(parts: readonly MentionText[]): MentionText {
  const [first = NO_TEXT, ...rest] = parts.filter(({ text }) => text.trim() !== "");
  return rest.reduce((all, { text, mentions }) => ({ text: `${all.text}\n${text}`, mentions: [...all.mentions, ...shifted(mentions, 0, all.text.length + 1)] }), first);
}

/** The users that were chosen, and then the `members` whose name or ID was typed in full and means only one of them. */
export function mentionedUsers({ text, mentions }: MentionText, members: readonly Person[]): string[] {
  const chosen = [...mentions].sort((a, b) => (a.at ?? 0) - (b.at ?? 0));
  const rest = chosen.reduce((rest, { at }) => (at === undefined ? rest : `${rest.slice(0, at)} ${rest.slice(at + 1)}`), text);
  return [...new Set([...chosen.map(({ user }) => user), ...mentionedIn(rest, members, [])])].slice(0, MENTIONS_MAX);
}

function shifted(mentions: readonly Mention[], from: number, by: number): Mention[] {
  return mentions.map((mention) => (mention.at !== undefined && mention.at >= from ? { ...mention, at: mention.at + by } : mention));
}

/** Gives each person the first free place of their name. The longest name goes first, so that Ann does not get "@Ann Lee". */
function locate(text: string, taken: readonly Mention[], people: readonly Person[]): Mention[] {
  const used = new Set(taken.map(({ at }) => at));
  return [...people].sort((a, b) => b.name.length - a.name.length).map(({ user, name }) => {
    const at = findMentions(text, [name]).find(([from]) => !used.has(from))?.[0];
    used.add(at);
    return { user, name, at };
  });
}
