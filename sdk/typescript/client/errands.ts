/** What the client asks and tells by itself: missing messages, unknown conversations, stale pins, and how far this user has read. */
import type { Archive, Kept } from "./archive.ts";
import type { Calls, Command } from "./calls.ts";
import type { Answered, ConversationPage, Page } from "./frames.ts";
import type { Mailbox } from "./mailbox.ts";

/** A gateway lets four wait for a cell that is down, and asks for two pages at once. The application's own commands need room. */
const ERRANDS_MAX = 6;
const PAGE_LEN = 50;
/** Who is more events behind starts with the newest page; what lies between is fetched when somebody scrolls there. */
const CATCH_UP_MAX = 500;

export class Errands {
  readonly #archive: Archive;
  readonly #mailbox: Mailbox;
  readonly #calls: Calls;
  readonly #running = new Set<string>();
  #refusedCursor: string | undefined;

  constructor(archive: Archive, mailbox: Mailbox, calls: Calls) {
    this.#archive = archive;
    this.#mailbox = mailbox;
    this.#calls = calls;
  }

  /** A snapshot comes: what was asked is void. */
  forget(): void {
    this.#running.clear();
    this.#refusedCursor = undefined;
    this.#calls.dropErrands();
  }

  /** Starts what is due. */
  run(): void {
    const { strange, next, wanted } = this.#mailbox;
    if (strange.length) this.#meet();
    if (next && next !== this.#refusedCursor && this.#archive.size < wanted) this.#more(next);
    if (this.#mailbox.total.isDue) this.#recount();
    const places = ERRANDS_MAX + this.#calls.down;
    for (const id of this.#archive.due) {
      if (this.#running.size >= places) return;
      const conv = this.#archive.get(id)!;
      if (conv.behind) this.#pull(conv, conv.behind);
      if (conv.read > conv.told) this.#tell(conv);
    }
    for (const id of this.#archive.pins.stale) {
      if (this.#running.size >= places) return;
      this.#fetchPins(id);
    }
  }

  /** Fetches the unread total, which comes with every page of conversations. */
  #recount(): void {
    const mailbox = this.#mailbox;
    const isStarted = this.#start({ t: "convs", limit: 1 }, (answer) => {
      if (answer) mailbox.recounted(answer as ConversationPage);
    });
    if (isStarted) mailbox.total.requested();
  }

  #fetchPins(conv: string): void {
    const { pins } = this.#archive;
    const version = pins.version(conv);
    this.#start({ t: "pins", conv }, (answer) => {
      if (answer) pins.fetched(conv, (answer as Answered<"pins">).pins, version);
      // Most likely the user is no longer a member.
      else pins.forget(conv);
    });
  }

  #pull(conv: Kept, behind: NonNullable<Kept["behind"]>): void {
    // A message's number is never above that of its event. The current head would skip changes that precede the user's own messages.
    const from = conv.eseq || (behind.eseq && this.#archive.list(conv.id).length && (conv.origin ?? conv.head));
    const since = behind.eseq - from > CATCH_UP_MAX ? 0 : from;
    // What is written meanwhile comes by an event of its own, as news.
    const page = since ? { since, limit: 2 * PAGE_LEN } : { before: behind.cseq + 1, limit: PAGE_LEN };
    this.#start({ t: "hist", conv: conv.id, ...page }, (answer) => {
      // If it is still due, it is put last: it has had its turn.
      this.#archive.due.delete(conv.id);
      if (answer) return this.#mailbox.pulled(conv.id, answer as Page, behind, since);
      // Not a member any more, most likely.
      const now = this.#archive.get(conv.id);
      if (now) this.#archive.put({ ...now, behind: undefined });
    });
  }

  #tell({ id, read }: Kept): void {
    this.#start({ t: "read", conv: id, upto: read }, () => {
      const now = this.#archive.get(id);
      if (now) this.#archive.put({ ...now, told: Math.max(now.told, read) });
    });
  }

  #more(cursor: string): void {
    this.#start({ t: "convs", cursor, limit: PAGE_LEN }, (answer) => {
      if (answer) this.#mailbox.more(cursor, answer as ConversationPage);
      else this.#refusedCursor = cursor;
    });
  }

  /** Events came from conversations that the snapshot did not name. They are among the newest. */
  #meet(cursor?: string, sought = this.#mailbox.strange): void {
    const mailbox = this.#mailbox;
    this.#start({ t: "convs", cursor }, (answer) => {
      const page = answer as ConversationPage | undefined;
      if (page) mailbox.conversations(page);
      if (page?.next && mailbox.strange.length) return this.#meet(page.next, sought);
      // What was not found is gone again. What came meanwhile has moved to the first page.
      mailbox.strange = mailbox.strange.filter((event) => !sought.includes(event));
    });
  }

  /** One of each kind at a time, for each conversation. Returns whether it started this one. */
  #start(command: Command, done: (answer: unknown) => void): boolean {
    const key = command.t + command.conv;
    if (this.#running.has(key)) return false;
    this.#running.add(key);
    const end = (answer: unknown) => {
      this.#running.delete(key);
      done(answer);
    };
    this.#calls.add(command, end, true);
    return true;
  }
}
