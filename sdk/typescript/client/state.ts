/** All there is of a chat on this device, made from what the store has; and what the store is to have of it. No I/O. */
import { Archive } from "./archive.ts";
import type { Clock } from "./clock.ts";
import type { Access } from "./dialer.ts";
import { Effects } from "./effects.ts";
import { Outbox } from "./outbox.ts";
import type { Cursor } from "./parts.ts";
import { Session } from "./session.ts";
import { uuid } from "./uuid.ts";
import { View } from "./view.ts";

type Entries = readonly (readonly [key: string, value: unknown])[];

/** What the store has under `s`, beside conversations (`c/`), messages (`m/`), notices (`n/`), pins (`p/`), members (`g/`), settings (`own/`), the outbox, copies (`k/`) and `push`. */
interface Saved {
  readonly device: string;
  readonly user: string | undefined;
  readonly cursor: Cursor | undefined;
  /** Where the list of conversations goes on. */
  readonly next: string | null | undefined;
  /** Events came from conversations that are not known here. */
  readonly isIncomplete: boolean;
  /** These come with a `welcome`, and a poll that resumes gets none. */
  readonly ahead?: number;
  readonly pushKey?: string | undefined;
  readonly pushKeys?: Session["pushKeys"];
  readonly features?: readonly string[];
  /** The unread messages of the conversations that are not listed here. */
  readonly unlisted?: number | undefined;
}

export interface Config extends Access {
  readonly user?: string | undefined;
  readonly device?: string | undefined;
}

export class State {
  declare readonly clock: Clock;
  readonly effects = new Effects((change) => this.view.forget(change));
  declare readonly archive: Archive;
  declare readonly outbox: Outbox;
  declare readonly session: Session;
  declare readonly view: View;
  readonly #device: string;
  #written: Saved | undefined;

  constructor(clock: Clock, config: Config, entries: Entries) {
    const saved = entries.find(([key]) => key === "s")?.[1] as Saved | undefined;
    this.clock = clock;
    this.archive = new Archive(this.effects, entries);
    this.archive.user = saved?.user ?? config.user;
    this.archive.ahead = saved?.ahead ?? 0;
    this.outbox = new Outbox(this.archive, this.effects, clock);
    this.view = new View(this.archive, this.outbox);
    this.archive.review();
    this.outbox.copies.ep = saved?.cursor?.ep ?? "";
    this.outbox.restore(entries);
    // No listener exists yet.
    this.effects.changes();
    this.#device = config.device ?? saved?.device ?? this.mid();
    this.session = new Session(this, this.#device, config, saved?.cursor);
    this.session.mailbox.next = saved?.next;
    // Nobody knows any more which they were: one that no page names has all pages read.
    if (saved?.isIncomplete) this.session.mailbox.strange = [{ u: 0, k: "head", conv: "", cseq: 0, eseq: 0 }];
    this.session.mailbox.total.unlisted = saved?.unlisted;
    this.session.pushKey = saved?.pushKey;
    this.session.pushKeys = saved?.pushKeys;
    this.session.features = saved?.features ?? [];
    this.#written = saved;
  }

  /** The id of a new message, or of a change that must be made only once. */
  mid(): string {
    return uuid(this.clock.unix());
  }

  /**
   * What changed since the last call, to be written as one; `saved` is to be called when it is. The cursor goes with what was taken in up to it:
   * a crash never leaves it ahead.
   */
  changes(): { entries: Entries; saved: () => void } | undefined {
    const { cursor, mailbox, pushKey, pushKeys, features } = this.session;
    const { user, ahead } = this.archive;
    const { next } = mailbox;
    const isIncomplete = mailbox.strange.length > 0;
    const before = this.#written;
    const { unlisted } = mailbox.total;
    const isListSame = next === before?.next && isIncomplete === before?.isIncomplete && unlisted === before.unlisted;
    if (cursor && (cursor !== before?.cursor || !isListSame || features !== before.features)) {
      this.effects.write("s", (this.#written = { device: this.#device, user, cursor, next, isIncomplete, ahead, pushKey, pushKeys, features, unlisted }));
    }
    const entries = [...this.effects.writes];
    const { edits } = this.outbox;
    this.effects.writes.clear();
    return entries.length ? { entries, saved: () => this.session.saved(cursor, edits) } : undefined;
  }
}
