/**
 * The only place from which views read a message. A view keeps a `cseq`, never a message, and reads it again whenever the store reports a change.
 *
 * The client keeps each conversation's newest messages current. This store adds the older ones that views have asked for, and fetches such a
 * copy again, or drops it, whenever it may have changed.
 */
import type { ChatClient, ClientMessage as Message, FoundMessage, Update } from "../client/types.ts";
import { indexOf } from "./arrange.ts";
import { defined } from "./defined.ts";
import { batched } from "./model.ts";

/** The server's limit for one page. */
const PAGE_LEN_MAX = 100;
/** The pause for each request of a round, which bounds the load of a busy large group. */
const REQUEST_PAUSE_MS = 250;
/** The longest delay that `setTimeout` takes. */
const DELAY_MAX_MS = 2 ** 31 - 1;

interface Copy {
  /** `undefined`: the user cannot see it, or the request has failed. */
  readonly message: Message | undefined;
  readonly hasFailed?: true;
  isStale: boolean;
}

interface Copies {
  readonly byCseq: Map<number, Copy>;
  /** What views have read since the last round, and found missing or stale. */
  readonly wanted: Set<number>;
  /** Leaving a group and joining it again both change what the user can see. */
  isListed: boolean;
}

export class MessageStore {
  readonly #chat: ChatClient;
  readonly #copies = new Map<string, Copies>();
  readonly #listeners = new Set<(conv: string) => void>();
  readonly #changed = new Set<string>();
  readonly #publishSoon = batched(() => this.#publish());
  #isFetching = false;
  #expiry: { readonly at: number; readonly timer: ReturnType<typeof setTimeout> } | undefined;

  constructor(chat: ChatClient) {
    this.#chat = chat;
    chat.listen((update) => this.#apply(update));
  }

  /** A deleted message is returned without its body. `undefined`: it is gone, or it is being fetched and a change will be reported. */
  find(place: string, cseq: number): Message | undefined {
    return this.#lookUp(place, cseq)?.message;
  }

  /** The message, unless it is deleted. */
  readable(place: string, cseq: number): Message | undefined {
    const message = this.find(place, cseq);
    return message?.deleted ? undefined : message;
  }

  /** Whether the message is known to be deleted, expired, hidden or cleared. */
  isGone(place: string, cseq: number): boolean {
    const copy = this.#lookUp(place, cseq);
    return copy !== undefined && !copy.hasFailed && (copy.message?.deleted ?? true);
  }

  /** Takes in messages that the server has just returned. */
  add(messages: readonly FoundMessage[]): void {
    for (const message of messages) this.#put(message.conv, message.cseq, message);
  }

  /** Calls `listener` after messages of a conversation may have changed. Returns a function that unsubscribes. */
  listen(listener: (conv: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls `listener` once, when a message is edited or gone. Returns a function that unsubscribes. */
  whenOutdated(place: string, { cseq, rev }: Message, listener: () => void): () => void {
    const stop = this.listen(() => {
      if (cseq === undefined || this.readable(place, cseq)?.rev === rev) return;
      stop();
      listener();
    });
    return stop;
  }

  #lookUp(place: string, cseq: number): Copy | undefined {
    const newest = this.#chat.messages(place);
    const index = indexOf(newest, cseq);
    if (newest[index]?.cseq === cseq) return { message: newest[index], isStale: false };
    // The client's list has no gaps, except for what is hidden.
    if (index > 0 && newest[index]?.cseq !== undefined) return { message: undefined, isStale: false };
    const { byCseq, wanted } = this.#copiesOf(this.#chat.conversation(place)?.id ?? place);
    const copy = byCseq.get(cseq);
    if (copy === undefined || copy.isStale) {
      wanted.add(cseq);
      void this.#fetchWanted();
    }
    return (copy?.message?.exp ?? Infinity) <= Date.now() ? { message: undefined, isStale: false } : copy;
  }

  #copiesOf(conv: string): Copies {
    const copies = this.#copies.get(conv) ?? { byCseq: new Map(), wanted: new Set(), isListed: !!this.#chat.conversation(conv) };
    this.#copies.set(conv, copies);
    return copies;
  }

  #put(conv: string, cseq: number, message: Message | undefined): void {
    const { byCseq, wanted } = this.#copiesOf(conv);
    const before = byCseq.get(cseq)?.message;
    // Views redraw what is another object.
    const looks = (one: Message | undefined): string => JSON.stringify([one?.rev, one?.deleted, one?.lost, one?.reactions, one?.counts, one?.meta, one?.replies, one?.state]);
    byCseq.set(cseq, { message: looks(before) === looks(message) ? before : message, isStale: false });
    wanted.delete(cseq);
    this.#expireAt(message?.exp);
    this.#report(conv);
  }

  #apply(update: Update): void {
    if (update.kind === "messages" || update.kind === "pins") {
      this.#report(update.conv);
    } else if (update.kind === "amended") {
      // The deletion of a message that the client does not have names no parent.
      const isOld = update.cseq < (this.#chat.messages(update.conv)[0]?.cseq ?? Infinity);
      this.#invalidate(update.conv, (cseq, copy) => cseq === update.cseq || (isOld && cseq < update.cseq && !!copy.message?.replies));
    } else if (update.kind === "skipped") {
      this.#invalidate(update.conv);
    } else if (update.kind === "cleared") {
      for (const cseq of this.#copies.get(update.conv)?.byCseq.keys() ?? []) if (cseq <= update.upto) this.#put(update.conv, cseq, undefined);
    } else if (update.kind === "connection" && this.#chat.connection.state === "live") {
      // A snapshot replaces the events that were missed.
      for (const conv of this.#copies.keys()) this.#invalidate(conv);
    } else if (update.kind === "conversations") {
      for (const [conv, copies] of this.#copies) {
        const isListed = !!this.#chat.conversation(conv);
        if (isListed !== copies.isListed) this.#invalidate(conv);
        copies.isListed = isListed;
      }
    }
  }

  /** Views then read what they show, which marks it as wanted. The next round fetches that, and drops the rest. */
  #invalidate(conv: string, isAffected: (cseq: number, copy: Copy) => boolean = () => true): void {
    for (const [cseq, copy] of this.#copies.get(conv)?.byCseq ?? []) copy.isStale ||= isAffected(cseq, copy);
    this.#report(conv);
  }

  #report(conv: string): void {
    this.#changed.add(conv);
    this.#publishSoon();
  }

  #publish(): void {
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const conv of changed) {
      for (const listener of [...this.#listeners]) listener(conv);
      const copies = this.#copies.get(conv);
      if (copies === undefined) continue;
      for (const [cseq, { isStale }] of copies.byCseq) if (isStale && !copies.wanted.has(cseq)) copies.byCseq.delete(cseq);
      if (copies.byCseq.size + copies.wanted.size === 0) this.#copies.delete(conv);
    }
  }

  async #fetchWanted(): Promise<void> {
    if (this.#isFetching) return;
    this.#isFetching = true;
    // The first pause lets a view finish its reads.
    for (let pause = 0; ; ) {
      await new Promise((resolve) => setTimeout(resolve, pause));
      const requests = this.#chat.connection.state === "live" ? [...this.#copies].flatMap(([conv, { wanted }]) => pages(wanted).map((page) => this.#fetch(conv, page))) : [];
      if (requests.length === 0) break;
      await Promise.all(requests);
      pause = requests.length * REQUEST_PAUSE_MS;
    }
    this.#isFetching = false;
  }

  /** `cseqs` are ascending, and fit one page. */
  async #fetch(conv: string, cseqs: readonly number[]): Promise<void> {
    const [first, last] = [defined(cseqs[0]), defined(cseqs.at(-1))];
    try {
      const { messages, more } = await this.#chat.history(conv, { after: first - 1 }, last - first + 1);
      // A page ends early after large messages, or before history that cannot be read. The rest stays wanted.
      const upto = more ? (messages.at(-1)?.cseq ?? last) : last;
      for (const cseq of cseqs.filter((cseq) => cseq <= upto)) this.#put(conv, cseq, messages.find((message) => message.cseq === cseq));
    } catch (error) {
      const isOut = (error as { code?: number }).code === 404;
      if (!isOut) console.warn("chatcells: failed to fetch messages:", error);
      for (const cseq of cseqs) {
        this.#put(conv, cseq, undefined);
        // The next connection tries again.
        if (!isOut) this.#copiesOf(conv).byCseq.set(cseq, { message: undefined, hasFailed: true, isStale: false });
      }
    }
  }

  /** No event announces an expiry. */
  #expireAt(at: number | undefined): void {
    if (at === undefined || at >= (this.#expiry?.at ?? Infinity)) return;
    clearTimeout(this.#expiry?.timer);
    const expire = (): void => {
      this.#expiry = undefined;
      for (const [conv, { byCseq }] of this.#copies) {
        for (const [cseq, { message }] of byCseq) {
          if ((message?.exp ?? Infinity) > Date.now()) {
            this.#expireAt(message?.exp);
          } else {
            this.#put(conv, cseq, undefined);
            this.#invalidate(conv, (other) => other === message?.re);
          }
        }
      }
    };
    this.#expiry = { at, timer: setTimeout(expire, Math.min(at - Date.now(), DELAY_MAX_MS)) };
  }
}

/** Groups the numbers into runs that one request covers. */
function pages(cseqs: ReadonlySet<number>): number[][] {
  const runs: number[][] = [];
  for (const cseq of [...cseqs].sort((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run && cseq < defined(run[0]) + PAGE_LEN_MAX) run.push(cseq);
    else runs.push([cseq]);
  }
  return runs;
}
