/** A small server for one user, alice: as strict as the real one, and as unhelpful as the protocol allows. */
import type { WireMessage } from "../client/frames.ts";
import type { Frame } from "./bench.ts";

export type Random = () => number;

/** The same numbers for the same seed. */
export function randomFrom(seed: number): Random {
  let state = seed * 2654435761 + 1;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

interface Conv {
  readonly conv: string;
  readonly with: string | undefined;
  /** Its messages are told by `head`. */
  readonly isLarge: boolean;
  readonly msgs: WireMessage[];
  /** The message that each event is about. */
  readonly log: number[];
  read: number;
  members: number;
}

export class Model {
  readonly convs = new Map<string, Conv>();
  readonly #random: Random;
  /** Undefined where a newer value took the place of one. */
  #events: (Record<string, unknown> | undefined)[] = [];
  #trimmed = 0;
  #ts = 1_790_000_000_000;
  /** What the connected client was told. */
  #told = 0;
  out: object[] = [];
  isOpen = false;
  /** Called with every ack. */
  onAck = (_useq: number) => {};

  constructor(random: Random) {
    this.#random = random;
    this.#make("big", undefined);
    this.#make("small", undefined);
  }

  get head(): number {
    return this.#trimmed + this.#events.length;
  }

  /** The mailbox is emptied: who is behind gets a snapshot. */
  trim(): void {
    this.#trimmed = this.head;
    this.#events = [];
  }

  /** Somebody writes. */
  post(conv: string, from: string, body: unknown, mid: string, re?: number): void {
    const kept = this.convs.get(conv) ?? this.#make(conv, from);
    const { msgs, log } = kept;
    const message = { conv, cseq: msgs.length + 1, from, mid, ts: ++this.#ts, body, re };
    msgs.push(message);
    log.push(message.cseq);
    if (from === "alice") kept.read = message.cseq;
    if (kept.isLarge && from !== "alice") this.#event({ k: "head", conv, cseq: msgs.length, eseq: log.length });
    else this.#event({ k: "msg", ...message });
  }

  /** Without a body, it deletes the message. */
  edit(conv: string, cseq: number, body: unknown): void {
    const kept = this.convs.get(conv)!;
    if (kept.msgs[cseq - 1]!.deleted) return;
    const rev = (kept.msgs[cseq - 1]!.rev ?? 0) + 1;
    kept.msgs[cseq - 1] = { ...kept.msgs[cseq - 1]!, rev, body, deleted: body === undefined };
    kept.log.push(cseq);
    if (!kept.isLarge) return this.#event({ k: body === undefined ? "del" : "edit", conv, cseq, rev, body });
    this.#event({ k: "head", conv, cseq: kept.msgs.length, eseq: kept.log.length });
    this.#event({ k: "state", ...this.#view(kept), last: undefined });
  }

  /** Somebody joins a group. */
  join(kept: Conv, user: string): void {
    kept.members++;
    if (!kept.isLarge) this.#event({ k: "member", conv: kept.conv, user, op: "add", by: "dave", ts: ++this.#ts });
    else this.#event({ k: "state", ...this.#view(kept), last: undefined });
  }

  counts({ msgs, read, members, with: user }: Conv): { unread: number; mentions: number | undefined; members: number | undefined } {
    const unread = msgs.slice(read).filter(({ deleted }) => !deleted);
    return { unread: unread.length, mentions: unread.filter(({ body }) => typeof body === "object").length || undefined, members: user ? undefined : members };
  }

  take(frame: Frame): void {
    if (frame.t === "hello") return this.#hello(frame);
    if (frame.t === "ack") return this.onAck(frame.u);
    const answer = this.#answer(frame);
    if (answer) this.out.push({ id: frame.id, ...answer });
    this.#push();
  }

  /** Events go out to whom is connected. */
  #push(): void {
    if (!this.isOpen) return;
    for (let n = 1; this.#told < this.head; this.#told++, n++) {
      const event = this.#events[this.#told - this.#trimmed];
      if (!event) continue;
      this.out.push({ ...event, n });
      n = 0;
    }
  }

  #event(fields: { k: string; conv?: string; [name: string]: unknown }): void {
    if (["head", "read", "state"].includes(fields.k)) {
      const before = this.#events.findIndex((event) => event?.["k"] === fields.k && event["conv"] === fields.conv);
      if (before >= 0) this.#events[before] = undefined;
    }
    this.#events.push({ t: "ev", u: this.head + 1, ...fields });
    this.#push();
  }

  #make(conv: string, user: string | undefined): Conv {
    const made = { conv, with: user, isLarge: conv === "big", msgs: [], log: [], read: 0, members: 2 };
    this.convs.set(conv, made);
    this.#event({ k: "conv", ...this.#view(made) });
    return made;
  }

  #view(kept: Conv): object {
    const { conv, with: user, msgs, read, log, isLarge } = kept;
    const summary = { ...this.counts(kept), eseq: isLarge ? log.length : undefined };
    // What is at hand at the user's home, possibly nothing, possibly not the newest.
    const end = msgs.length - (this.#random() < 0.3 ? 1 : 0);
    const last = this.#random() < 0.3 ? [] : msgs.slice(Math.max(0, end - 3), Math.max(0, end));
    return { conv, kind: user ? "direct" : "group", ...(user ? { with: user } : { name: conv }), head: msgs.length, read, last, ...summary };
  }

  #hello({ resume }: Frame): void {
    this.isOpen = true;
    const resumed = resume && resume.useq >= this.#trimmed && resume.useq <= this.head;
    this.out.push({ t: "welcome", user: "alice", rt: "rt", ep: "k1", resumed: !!resumed, hb_ms: 1e9, limits: { inflight: 64 }, features: ["views"] });
    this.#told = resumed ? resume.useq : this.head;
    if (!resumed) this.out.push({ t: "snap", at: this.head, ...this.#page(0, 1) });
    this.#push();
    this.out.push({ t: "live", u: this.head });
  }

  #page(from: number, length: number): { convs: object[]; next: string | null } {
    const newest = [...this.convs.values()].sort((a, b) => (b.msgs.at(-1)?.ts ?? 0) - (a.msgs.at(-1)?.ts ?? 0));
    const convs = newest.slice(from, from + length).map((conv) => this.#view(conv));
    return { convs, next: from + length < newest.length ? `${from + length}` : null };
  }

  #answer(frame: Frame): object | undefined {
    const conv = this.convs.get(frame.conv);
    switch (frame.t) {
      case "send":
        return this.#send(frame);
      case "read":
        conv!.read = Math.max(conv!.read, frame.upto);
        this.#event({ k: "read", conv: frame.conv, user: "alice", upto: frame.upto });
        return { t: "ok" };
      case "convs":
        return { t: "convs", ...(conv ? { convs: [this.#view(conv)], next: null } : this.#page(Number(frame.cursor ?? 0), 1)) };
      case "blocks":
        return { t: "blocks", users: [], next: null };
      case "hist": {
        const { msgs, log } = conv!;
        if (frame.since === undefined) {
          const end = Math.min(msgs.length, (frame.before ?? Infinity) - 1);
          const page = msgs.slice(Math.max(0, end - 4), end);
          return { t: "page", msgs: page, more: end > 4 };
        }
        const page = new Set<number>();
        let eseq = frame.since;
        for (; eseq < log.length && page.size < 3; eseq++) page.add(log[eseq]!);
        return { t: "page", msgs: msgs.filter((message) => page.has(message.cseq)), more: eseq < log.length, eseq };
      }
      default:
        return { t: "pong" };
    }
  }

  #send({ to, mid, body, after }: Frame): object | undefined {
    const conv = to.conv ?? `with-${to.user}`;
    const msgs = this.convs.get(conv)?.msgs ?? [];
    const own = (one: string) => msgs.find((message) => message.from === "alice" && message.mid === one);
    const first = own(mid);
    if (first) return { t: "ok", conv, cseq: first.cseq, ts: first.ts, dup: true };
    if (after && !own(after)) return { t: "err", code: 503, name: "out_of_order", temp: true };
    if (this.#random() < 0.1) return { t: "err", code: 503, name: "unavailable", temp: true };
    if (!this.convs.has(conv)) this.#make(conv, to.user);
    this.post(conv, "alice", body, mid);
    const { cseq, ts } = this.convs.get(conv)!.msgs.at(-1)!;
    return { t: "ok", conv, cseq, ts };
  }
}
