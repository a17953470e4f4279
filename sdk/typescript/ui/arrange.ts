/** Decides what stands between messages and which of them belong together. */
import type { ClientMessage as Message, GroupNotice } from "../client/types.ts";
import { defined } from "./defined.ts";
import { dayNumber } from "./time.ts";

/** Messages of one sender no further apart than this look like one. */
const TOGETHER_MS_MAX = 5 * 60_000;
const QUARTER_MS = 15 * 60_000;

export type Row =
  | { readonly kind: "day"; readonly key: string; readonly ts: number }
  /** Above the first message that was unread when the conversation was opened. */
  | { readonly kind: "new"; readonly key: string }
  /** Changes of the conversation that read as one line, such as several members who were added at once. */
  | { readonly kind: "change"; readonly key: string; readonly notices: readonly GroupNotice[] }
  | {
      readonly kind: "message";
      readonly key: string;
      readonly message: Message;
      /** The first and the last of those that belong together. */
      readonly first: boolean;
      readonly last: boolean;
    };

/** The same before and after the server gave the message its number. */
export function keyOf(message: Message): string {
  return message.mid === undefined ? `#${message.cseq}` : `${message.mid} ${message.from}`;
}

/** What stands between the messages. */
export interface Marks {
  /** The `cseq` of the first new message. */
  readonly newFrom?: number | undefined;
  /** The oldest first. */
  readonly notices?: readonly GroupNotice[] | undefined;
  /** History is here from this `cseq` on, although its first messages may have expired. The default is that of the first message. */
  readonly start?: number;
  /** Newer messages exist, so what happened after the last one here has no place yet. */
  readonly isDetached?: boolean;
  /** The `cseq` of a thread's first message, which stands apart from its replies. */
  readonly root?: number;
}

type Line = Extract<Row, { kind: "change" }>;

/** The rows for `messages[from..to]`. */
export function arrange(messages: readonly Message[], from: number, to: number, marks: Marks): Row[] {
  const rows: Row[] = [];
  const lines = placeLines(messages, marks);
  const isFirstNew = (at: number): boolean => marks.newFrom !== undefined && messages[at]?.cseq === marks.newFrom;
  const followsRoot = (at: number): boolean => marks.root !== undefined && messages[at - 1]?.cseq === marks.root;
  const startsRun = (at: number): boolean => isFirstNew(at) || lines.has(at) || followsRoot(at) || !together(messages[at - 1], messages[at]);
  for (let at = from; at < to; at += 1) {
    const message = defined(messages[at]);
    // The topmost row says its day, too, as what says it may lie outside the window.
    if (at === from || !sameDay(defined(messages[at - 1]), message)) rows.push({ kind: "day", key: `day ${keyOf(message)}`, ts: message.ts });
    rows.push(...(lines.get(at) ?? []));
    if (isFirstNew(at)) rows.push({ kind: "new", key: "new" });
    rows.push({ kind: "message", key: keyOf(message), message, first: startsRun(at), last: startsRun(at + 1) });
  }
  if (to === messages.length && !marks.isDetached) rows.push(...(lines.get(to) ?? []));
  return rows;
}

/** By the index of the message that they stand above. */
function placeLines(messages: readonly Message[], { notices = [], start = messages[0]?.cseq ?? 0 }: Marks): Map<number, Line[]> {
  const placed = new Map<number, (Line & { notices: GroupNotice[] })[]>();
  for (const notice of notices.filter(({ after }) => after + 1 >= start)) {
    const at = indexOf(messages, notice.after + 1);
    const lines = placed.get(at) ?? [];
    const last = lines.at(-1);
    if (last && isSameChange(defined(last.notices[0]), notice)) last.notices.push(notice);
    else lines.push({ kind: "change", key: `change ${JSON.stringify(notice)}`, notices: [notice] });
    placed.set(at, lines);
  }
  return placed;
}

/** One user has added or removed several others. */
function isSameChange(one: GroupNotice, next: GroupNotice): boolean {
  if (one.kind !== "member" || next.kind !== "member" || one.by === undefined || [one.user, next.user].includes(one.by)) return false;
  return one.by === next.by && one.op === next.op && one.op !== "role" && next.ts - one.ts <= TOGETHER_MS_MAX;
}

function together(one: Message | undefined, next: Message | undefined): boolean {
  if (one === undefined || next === undefined || one.system || next.system) return false;
  return one.from === next.from && next.ts - one.ts <= TOGETHER_MS_MAX && sameDay(one, next);
}

function sameDay(one: Message, next: Message): boolean {
  // Days change only at full quarters of an hour, in every time zone. This spares most rows the calendar.
  return Math.floor(one.ts / QUARTER_MS) === Math.floor(next.ts / QUARTER_MS) || dayNumber(one.ts) === dayNumber(next.ts);
}

/** Where the first message stands whose `cseq` is at least this; those in the outbox have none yet and come last. */
export function indexOf(messages: readonly Message[], cseq: number): number {
  return firstIndex(messages, (message) => (message.cseq ?? Infinity) >= cseq);
}

/** The first item that `fits`, as all after it do. */
export function firstIndex<T>(items: readonly T[], fits: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fits(defined(items[middle]))) high = middle;
    else low = middle + 1;
  }
  return low;
}
