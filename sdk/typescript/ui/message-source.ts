/** Where a message window gets its messages: a conversation's history, a thread, or a viewed room. */
import type { ClientMessage, GroupNotice } from "../client/types.ts";
import { indexOf } from "./arrange.ts";
import type { Stop } from "./model.ts";

/** The defaults suit a list that is complete, and has no notices and no read mark. */
export abstract class MessageSource {
  /** Ascending and without gaps, followed by the outbox. */
  messages: readonly ClientMessage[] = [];
  /** Newer messages exist than those that are here. */
  isDetached = false;
  /** Why the latest attempt to fetch more has failed. */
  error: unknown;
  /** In a thread, the `cseq` of its first message. */
  readonly root: number | undefined;
  readonly place: string;

  constructor(place: string, root?: number) {
    this.place = place;
    this.root = root;
  }

  abstract listen(changed: () => void): Stop;

  /** Brings {@link messages} up to date. */
  abstract refresh(): void;

  /** The `cseq` from which history is here, even if its first messages are gone. */
  get start(): number {
    return 0;
  }

  get notices(): readonly GroupNotice[] | undefined {
    return undefined;
  }

  /** It includes all that was written while the application was closed. */
  get isCurrent(): boolean {
    return true;
  }

  firstUnread(): number | undefined {
    return undefined;
  }

  /** `Infinity` stands for the newest message. */
  markRead(_upto: number): void {}

  find(cseq: number | undefined): ClientMessage | undefined {
    const message = cseq === undefined ? undefined : this.messages[indexOf(this.messages, cseq)];
    return message?.cseq === cseq ? message : undefined;
  }

  /** The message that a reply quotes. */
  quoted(cseq: number): ClientMessage | undefined {
    return this.find(cseq);
  }

  /** Whether the place of this message is among those that are here, even if the message itself is gone. */
  covers(cseq: number): boolean {
    return this.start <= cseq;
  }

  /** Fetches the surroundings of a message. False: that has failed. */
  async reach(cseq: number): Promise<boolean> {
    return this.covers(cseq);
  }

  /** True: there are more than before. */
  async loadOlder(): Promise<boolean> {
    return false;
  }

  async loadNewer(): Promise<boolean> {
    return false;
  }

  toNewest(): void {}
}
