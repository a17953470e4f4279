/** A conversation's messages as a list: ascending, without gaps, never changed in place. */
import type { Amendment, WireMessage } from "./frames.ts";
import { addReaction, hasReacted, removeReaction } from "./reactions.ts";
import type { ClientMessage, MessageState } from "./types.ts";

/** Every message in such a list has its number. */
export type Placed = ClientMessage & {
  readonly cseq: number;
  /** It has ended, or this user deleted it for themselves: only its number is left, so that there is no gap. */
  readonly hidden?: boolean;
};

/** `ahead`: {@link Archive.ahead}. */
export function placed(wire: WireMessage, state: MessageState, ahead: number): Placed {
  const { cseq, from, ts, mid, re, rev, deleted, hidden, exp, reacts, counts, system, lost, replies, streaming, streamed, meta } = wire;
  return {
    ...(mid && { mid }),
    cseq,
    from,
    ts,
    ...(!deleted && { body: wire.body }),
    rev: rev ?? 0,
    deleted: !!deleted,
    ...(re && { re }),
    ...(exp && { exp: exp + ahead }),
    ...(hidden && { hidden }),
    ...(system && { system }),
    ...(lost && { lost }),
    ...(replies && { replies }),
    ...(streaming && { streaming }),
    ...(streamed && { streamed }),
    ...(meta != null && { meta }),
    ...(counts && { counts }),
    reactions: reacts ?? {},
    state,
  };
}

/** Brings a page or a new message in. Where the two do not join, the newer one is what stays. */
export function merge(list: readonly Placed[], page: readonly Placed[]): readonly Placed[] {
  const first = list[0];
  const begin = page[0];
  if (!first || !begin) return first ? list : page;
  const [older, newer] = begin.cseq < first.cseq ? [page, list] : [list, page];
  const join = newer[0]!.cseq;
  const end = older.at(-1)!.cseq;
  if (end + 1 < join) return newer;
  if (end < join) return older.concat(newer);
  const all = new Map(list.map((message) => [message.cseq, message]));
  for (const message of page) {
    // A page may have been read before a change that is here already.
    if (message.rev >= (all.get(message.cseq)?.rev ?? 0)) all.set(message.cseq, message);
  }
  return [...all.values()].sort((a, b) => a.cseq - b.cseq);
}

/** Edits, deletes, also for oneself, reactions and annotations. The same list when there is nothing to change. */
export function amend(list: readonly Placed[], change: Amendment): readonly Placed[] {
  const before = list[indexFrom(list, change.cseq)];
  const after = before?.cseq === change.cseq ? amended(before, change) : before;
  return after !== before ? list.map((message) => (message === before ? after! : message)) : list;
}

/** Hides every message up to this number. The same list when there is nothing to change. */
export function hideUpTo(list: readonly Placed[], upto: number): readonly Placed[] {
  const end = (list[0]?.cseq ?? Infinity) <= upto ? indexFrom(list, upto + 1) : 0;
  const cleared = list.slice(0, end);
  return cleared.every((message) => message.hidden) ? list : cleared.map(hide).concat(list.slice(end));
}

function hide(message: Placed): Placed {
  return message.hidden ? message : { ...emptied(message), hidden: true };
}

function emptied({ body, meta, counts, streaming, streamed, ...rest }: Placed): Placed {
  return { ...rest, deleted: true, reactions: {} };
}

function amended(message: Placed, change: Amendment): Placed {
  if (change.k === "hide") return hide(message);
  if (message.deleted) return message;
  if (change.k === "react") {
    const { user, key, on } = change;
    if (hasReacted(message, user, key) === on) return message;
    return { ...message, reactions: (on ? addReaction : removeReaction)(message.reactions, user, key) };
  }
  if (change.k === "meta") {
    const { meta = null, ...rest } = message;
    if (meta === (change.meta ?? null)) return message;
    return change.meta == null ? rest : { ...rest, meta: change.meta };
  }
  if (change.rev <= message.rev) return message;
  if (change.k !== "edit") return { ...emptied(message), rev: change.rev };
  const { streaming, streamed, ...rest } = message;
  return { ...rest, rev: change.rev, body: change.body, ...(streaming && { streamed: streaming }) };
}

/** Where the messages begin whose number is at least this. Lists are long, and most of what happens concerns their end. */
export function indexFrom(list: readonly Placed[], cseq: number): number {
  let at = list.length;
  while (at && list[at - 1]!.cseq >= cseq) at--;
  return at;
}
