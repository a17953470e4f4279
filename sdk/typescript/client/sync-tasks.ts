/** The requests that the client makes by itself: missing messages, summaries, pins and blocks, read watermarks, and the release of unused uploads. */
import type { Archive, Kept } from "./archive.ts";
import type { Calls, Command } from "./calls.ts";
import type { Answered, ConversationPage, Page } from "./frames.ts";
import type { Mailbox } from "./mailbox.ts";
import type { Releases } from "./releases.ts";

/** A gateway lets four wait for a cell that is down, and asks for two pages at once. The application's own commands need room. */
const TASKS_MAX = 6;
const PAGE_LEN = 50;
/** Who is more events behind starts with the newest page; what lies between is fetched when somebody scrolls there. */
const CATCH_UP_MAX = 500;
/** More unknown conversations than this are found quicker by paging through the list. */
const LOOKUPS_MAX = 20;

export class SyncTasks {
  readonly #archive: Archive;
  readonly #releases: Releases;
  readonly #mailbox: Mailbox;
  readonly #calls: Calls;
  readonly #running = new Set<string>();
  #refusedCursor: string | undefined;

  constructor(archive: Archive, releases: Releases, mailbox: Mailbox, calls: Calls) {
    this.#archive = archive;
    this.#releases = releases;
    this.#mailbox = mailbox;
    this.#calls = calls;
  }

  /** A snapshot replaces everything, so the pending requests are void. */
  cancel(): void {
    this.#running.clear();
    this.#refusedCursor = undefined;
    this.#calls.dropInternal();
  }

  /** Starts what is due. */
  run(): void {
    const { strange, next, wanted } = this.#mailbox;
    const { blocks } = this.#archive;
    const places = TASKS_MAX + this.#calls.down;
    if (strange.length && !this.#lookUp(places)) this.#findInList();
    if (!blocks.isComplete) this.#fetchBlocks([], blocks.version);
    for (const [file, conv] of this.#releases.due) {
      if (this.#running.size >= places) break;
      this.#start({ t: "release", conv, file }, () => this.#releases.done(file), file);
    }
    if (next && next !== this.#refusedCursor && this.#archive.size < wanted) this.#more(next);
    if (this.#mailbox.total.isDue) this.#recount();
    for (const id of this.#archive.due) {
      if (this.#running.size >= places) return;
      const conv = this.#archive.get(id);
      if (conv?.behind) this.#pull(conv, conv.behind);
      if (conv && conv.read > conv.told) this.#reportRead(conv);
    }
    for (const id of this.#archive.pins.stale) {
      if (this.#running.size >= places) return;
      this.#fetchPins(id);
    }
    for (const id of this.#archive.stale) {
      if (this.#running.size >= places) return;
      this.#refresh(id);
    }
  }

  #refresh(conv: string): void {
    const stale = this.#archive.get(conv)?.stale;
    this.#start({ t: "convs", conv }, (answer) => this.#mailbox.refreshed(conv, (answer as ConversationPage | undefined)?.convs[0], stale));
  }

  #fetchBlocks(users: readonly string[], version: number, cursor?: string): void {
    const { blocks } = this.#archive;
    this.#start({ t: "blocks", cursor }, (answer) => {
      const page = answer as Answered<"blocks"> | undefined;
      // After a final refusal, what is known stays.
      const all = page ? users.concat(page.users) : blocks.list();
      if (page?.next) this.#fetchBlocks(all, version, page.next);
      else blocks.fetched(all, version);
    });
  }

  /** Asks for each unknown conversation by its ID. Returns false if the list has to be paged through instead. */
  #lookUp(places: number): boolean {
    const mailbox = this.#mailbox;
    const sought = mailbox.strange;
    const ids = new Set(sought.map((event) => ("conv" in event ? event.conv : "")));
    if (ids.has("") || ids.size > LOOKUPS_MAX) return false;
    for (const conv of ids) {
      if (this.#running.size >= places) break;
      this.#start({ t: "convs", conv }, (answer) => {
        if (answer) mailbox.found(answer as ConversationPage);
        // If it was not found, the user is no longer a member.
        mailbox.strange = mailbox.strange.filter((event) => !("conv" in event && event.conv === conv && sought.includes(event)));
      });
    }
    return true;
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
    const from = this.#archive.list(conv.id).length && (conv.eseq || (behind.eseq && (conv.origin ?? conv.head)));
    const since = behind.eseq - from > CATCH_UP_MAX ? 0 : from;
    // The notices after the last message are only in the page that has the next one, once there is a next one.
    const page = since ? { since, limit: 2 * PAGE_LEN } : { before: behind.cseq + 2, limit: PAGE_LEN };
    this.#start({ t: "hist", conv: conv.id, ...page }, (answer) => {
      // If it is still due, it is put last: it has had its turn.
      this.#archive.due.delete(conv.id);
      if (answer) return this.#mailbox.pulled(conv.id, answer as Page, behind, since);
      // Not a member any more, most likely.
      const now = this.#archive.get(conv.id);
      if (now) this.#archive.put({ ...now, behind: undefined });
    });
  }

  #reportRead({ id, read }: Kept): void {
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
  #findInList(cursor?: string, sought = this.#mailbox.strange): void {
    const mailbox = this.#mailbox;
    this.#start({ t: "convs", cursor }, (answer) => {
      const page = answer as ConversationPage | undefined;
      if (page) mailbox.conversations(page);
      if (page?.next && mailbox.strange.length) return this.#lookUp(TASKS_MAX) || this.#findInList(page.next, sought);
      // What was not found is gone again. What came meanwhile has moved to the first page.
      mailbox.strange = mailbox.strange.filter((event) => !sought.includes(event));
    });
  }

  /** One of each kind at a time, for each conversation or other subject. Returns whether it started this one. */
  #start(command: Command, done: (answer: unknown) => void, subject = command.conv): boolean {
    const key = command.t + subject;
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
