/**
 * The changes of members, name and timer in each conversation's history, in memory and in the store.
 *
 * A notice can arrive twice: as a live event, and in a page of history. Only the page has its `eseq` and its exact place, so that one stays.
 */
import type { Effects } from "./effects.ts";
import type { Change, WireNotice } from "./frames.ts";
import type { GroupNotice, Timer } from "./types.ts";

/** Of one conversation: as many as a group has members. */
const LOADED_LEN_MAX = 10_000;
/** Four full pages. */
const STORED_LEN_MAX = 1024;

const OPS: readonly string[] = ["add", "remove", "leave", "role"];
const NONE: readonly GroupNotice[] = [];

export class Notices {
  readonly #effects: Effects;
  readonly #changed: (conv: string) => void;
  readonly #lists = new Map<string, readonly GroupNotice[]>();
  readonly #timers = new WeakMap<readonly GroupNotice[], readonly Timer[]>();

  constructor(effects: Effects, changed: (conv: string) => void) {
    this.#effects = effects;
    this.#changed = changed;
  }

  /** Loads an entry of the store. */
  restore(conv: string, notices: readonly GroupNotice[]): void {
    this.#lists.set(conv, notices);
  }

  /** Oldest first. The same array until it changes. */
  list(conv: string): readonly GroupNotice[] {
    return this.#lists.get(conv) ?? NONE;
  }

  /** The changes of the timer among them, if there are any. */
  timers(conv: string): readonly Timer[] | undefined {
    const list = this.list(conv);
    const timers = this.#timers.get(list) ?? list.flatMap((notice) => (notice.kind === "timer" ? [{ ms: notice.ms, by: notice.by, ts: notice.ts }] : []));
    this.#timers.set(list, timers);
    return timers.length ? timers : undefined;
  }

  /** Takes in the notices of a page, or a live event with the place at which it arrived. */
  add(conv: string, wires: readonly WireNotice[] | null | undefined): void {
    const before = this.list(conv);
    const isKnown = (notice: GroupNotice): boolean => before.some((other) => (notice.eseq ? other.eseq === notice.eseq : isSameChange(notice, other)));
    const added = (wires ?? []).flatMap(noticeOf).filter((notice) => !isKnown(notice));
    if (!added.length) return;
    const kept = before.filter((other) => other.eseq || !added.some((notice) => isSameChange(notice, other)));
    this.set(conv, [...kept, ...added].sort(compare).slice(-LOADED_LEN_MAX));
  }

  set(conv: string, notices: readonly GroupNotice[]): void {
    if (!notices.length && !this.#lists.has(conv)) return;
    if (notices.length) this.#lists.set(conv, notices);
    else this.#lists.delete(conv);
    this.#effects.write(`n/${conv}`, notices.length ? notices.slice(-STORED_LEN_MAX) : undefined);
    this.#changed(conv);
  }
}

/** Skips the kinds of later releases. */
function noticeOf(wire: WireNotice): GroupNotice[] {
  const { after, ts = 0, by, eseq } = wire;
  const change = changeOf(wire);
  return change ? [{ ...change, after, ts, ...(by && { by }), ...(eseq && { eseq }) } as GroupNotice] : [];
}

function changeOf(change: Change): object | undefined {
  if (change.k === "rename") return { kind: "renamed", name: change.name };
  if (change.k === "timer") return { kind: "timer", ms: change.ttl_ms };
  if (change.k !== "member" || !OPS.includes(change.op)) return undefined;
  return { kind: "member", user: change.user, op: change.op, ...(change.role && { role: change.role }) };
}

/** The `rename` event of a large group has no `by`, and its `ts` is that of its delivery. */
function isSameChange(one: GroupNotice, other: GroupNotice): boolean {
  const fields = ["kind", "user", "op", "role", "name", "ms"] as (keyof GroupNotice)[];
  return (one.ts === other.ts || !one.by !== !other.by) && fields.every((field) => one[field] === other[field]);
}

function compare(a: GroupNotice, b: GroupNotice): number {
  return a.after - b.after || a.ts - b.ts || (a.eseq ?? Number.MAX_SAFE_INTEGER) - (b.eseq ?? Number.MAX_SAFE_INTEGER);
}
