/** The messages of a viewed room: the newest ones, and the older pages that were requested. */
import type { Page, WireMessage } from "./frames.ts";
import type { Placed } from "./messages.ts";

/** Some minutes of a busy room. */
const LEN_MAX = 5000;

export class RoomMessages {
  /** Ascending. Expired messages leave gaps. */
  list: readonly Placed[] = [];
  /** Every message from this `cseq` on is here. */
  first = 0;
  #hasOlder = false;
  readonly #place: (wire: WireMessage) => Placed | undefined;

  /** `place` returns `undefined` for a message that is not shown. */
  constructor(place: (wire: WireMessage) => Placed | undefined) {
    this.#place = place;
  }

  get hasOlder(): boolean {
    return this.#hasOlder && this.list.length < LEN_MAX;
  }

  /** Starts again with the newest page. */
  reset(page: Pick<Page, "msgs" | "more">): void {
    this.list = [];
    this.prepend(page);
  }

  /** Takes the page before {@link first}. */
  prepend({ msgs, more }: Pick<Page, "msgs" | "more">): void {
    this.first = more ? (msgs[0]?.cseq ?? this.first) : 0;
    this.#hasOlder = !!more;
    this.merge(msgs);
  }

  /** Takes new and changed messages. */
  merge(wires: readonly WireMessage[]): void {
    const list = [...this.list];
    for (const wire of wires.filter(({ cseq }) => cseq >= this.first)) {
      let at = list.length;
      while ((list[at - 1]?.cseq ?? 0) >= wire.cseq && at > 0) at--;
      const before = list[at]?.cseq === wire.cseq ? list[at] : undefined;
      // A page can be ahead of the frames.
      if (before && before.rev > (wire.rev ?? 0)) continue;
      const message = this.#place(wire);
      list.splice(at, before ? 1 : 0, ...(message ? [message] : []));
    }
    const dropped = list.splice(0, list.length - LEN_MAX).at(-1);
    if (dropped) [this.first, this.#hasOlder] = [dropped.cseq + 1, true];
    this.list = list;
  }

  /** Removes what has expired, and returns when the next message does. */
  expire(unix: number): number {
    const left = this.list.filter(({ exp = Infinity }) => exp > unix);
    if (left.length < this.list.length) this.list = left;
    return left.reduce((next, { exp = Infinity }) => Math.min(next, exp), Infinity);
  }
}
