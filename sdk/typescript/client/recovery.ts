/**
 * Finds the confirmed messages that a restore has lost, and returns them to the outbox: to be sent again, or as failed.
 *
 * `docs/reference/protocol.md` has the rule, under "Messages that a restore lost". A restore loses the end of a conversation, so each is
 * checked from its newest suspect back to the first that has survived. Its writes wait meanwhile, which keeps their order.
 */
import type { Calls } from "./calls.ts";
import type { Copy } from "./copies.ts";
import type { Page } from "./frames.ts";
import type { Parts } from "./parts.ts";
import type { Refusal } from "./types.ts";
import type { MessageEntry } from "./writes.ts";

export const LOST = "the message was lost in a restore";
/** A device that was not live for longer may have missed a deletion or an erasure, of which the restore has left no trace. */
export const ABSENCE_MAX_MS = 15 * 60 * 1000;
/** An event that is so late may have been lost together with its message. */
export const EVENT_DELAY_MAX_MS = 60_000;
/** Conversations that are checked at a time. */
const CHECKS_MAX = 4;
/** No message has this number, so the server never stores a reply to it. */
const NO_MESSAGE = Number.MAX_SAFE_INTEGER;

export class Recovery {
  readonly #parts: Parts;
  readonly #calls: Calls;
  readonly #checking = new Set<string>();
  /** By the calendar, which also advances while the device sleeps. A restart forgets it. */
  #liveAt = -Infinity;

  constructor(parts: Parts, calls: Calls) {
    this.#parts = parts;
    this.#calls = calls;
  }

  /** A frame has arrived on a live connection. */
  heard(): void {
    this.#liveAt = this.#parts.clock.unix();
  }

  /** The client has disconnected while the cluster serves, so it misses deletions from now on. */
  left(): void {
    this.#liveAt = -Infinity;
  }

  /** A snapshot replaces events that this device has not seen. The pending checks are void. */
  snapshot(ep: string): void {
    const { copies } = this.#parts.outbox;
    const isAbsent = Math.abs(this.#parts.clock.unix() - this.#liveAt) > ABSENCE_MAX_MS;
    if (isAbsent || ep === copies.ep) for (const copy of copies.all()) copies.doubt(copy);
    copies.ep = ep;
    this.#checking.clear();
  }

  /** Starts what is due. Call it only on a live connection. */
  run(): void {
    const { outbox: { copies }, clock } = this.#parts;
    const overdue = clock.unix() - EVENT_DELAY_MAX_MS;
    for (const copy of copies.all()) if (copy.isAwaited && copy.at <= overdue && copy.ep === copies.ep) copies.update(copy, { ep: "" });
    const suspects = copies.suspects();
    for (const conv of new Set(suspects.map((copy) => copy.conv))) {
      if (this.#checking.has(conv) || this.#checking.size >= CHECKS_MAX + this.#calls.down) continue;
      const own = suspects.filter((copy) => copy.conv === conv).sort((a, b) => a.cseq - b.cseq);
      const newest = own.filter(({ isLost }) => !isLost).at(-1);
      if (newest) this.#probe(newest);
      else this.#requeue(own);
    }
  }

  /** Asks whether the server knows the `mid`, with a send that it cannot store. */
  #probe(copy: Copy): void {
    const { conv, mid } = copy;
    this.#checking.add(conv);
    const answered = (answer: unknown, error: Error | undefined): void => {
      // Only an erased message matches every body.
      if (answer) this.#found(copy, "erased");
      else if ((error as Refusal).code === 409) this.#found(copy, "kept");
      else this.#checkReply(copy);
    };
    this.#calls.add({ t: "send", to: { conv }, mid, body: 0, re: NO_MESSAGE }, answered, true);
  }

  /** What holds for this suspect holds for those before it. */
  #found({ conv, ep, cseq }: Copy, state: "kept" | "erased"): void {
    const { copies } = this.#parts.outbox;
    this.#checking.delete(conv);
    for (const copy of copies.suspects()) {
      if (copy.conv !== conv || copy.ep !== ep || copy.cseq > cseq) continue;
      if (state === "erased") copies.drop(copy);
      else copies.update(copy, { ep: copies.ep, isAwaited: false, isDoubtful: !!(copy.isDoubtful || copy.isAwaited) });
    }
  }

  /** A message that is younger than its reply has taken the number of a lost one. */
  #checkReply(copy: Copy): void {
    const { conv, re } = copy;
    const end = (isIntact: boolean | undefined): void => {
      this.#checking.delete(conv);
      this.#parts.outbox.copies.update(copy, { isLost: true, ...(!isIntact && { re: undefined, isDoubtful: true }) });
    };
    const answered = (page: unknown): void => end((page as Page | undefined)?.msgs.some(({ cseq, ts, deleted }) => cseq === re && ts <= copy.ts && !deleted));
    if (re) this.#calls.add({ t: "hist", conv, before: re + 1, limit: 1 }, answered, true);
    else end(true);
  }

  #requeue(lost: readonly Copy[]): void {
    const { outbox } = this.#parts;
    let isExposed = false;
    const entries = lost.map((copy): Omit<MessageEntry, "n"> => {
      const { mid, to, body, re, files, exp, at } = copy;
      isExposed ||= !!copy.followsRemoval;
      outbox.copies.drop(copy);
      return { mid, to, body, re, files, exp, ts: at, ...((isExposed || copy.isDoubtful || copy.isAwaited) && { error: LOST }) };
    });
    outbox.prepend(entries);
  }
}
