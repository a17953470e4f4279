/** What an application sees: snapshots of the archive and the outbox together. The same objects until something changed. */
import { type Archive, type Kept, nameOf } from "./archive.ts";
import type { Placed } from "./messages.ts";
import type { Entry, Outbox } from "./outbox.ts";
import type { ClientConversation as Conversation, ClientMessage as Message, Update } from "./types.ts";
import { countUnread } from "./unread.ts";

export class View {
  readonly #archive: Archive;
  readonly #outbox: Outbox;
  readonly #messages = new Map<string, readonly Message[]>();
  /** Each with what it was made of. */
  readonly #conversations = new Map<string, { conv: Kept | undefined; messages: readonly Message[]; shown: Conversation }>();
  #all: readonly Conversation[] = [];
  #isAllStale = true;

  constructor(archive: Archive, outbox: Outbox) {
    this.#archive = archive;
    this.#outbox = outbox;
  }

  /** What was made before this change is out of date. */
  forget(change: Update): void {
    if (change.kind === "messages") {
      this.#messages.delete(change.conv);
    } else if (change.kind === "named") {
      this.#messages.delete(change.to);
    } else if (change.kind === "conversations") {
      this.#isAllStale = true;
    }
  }

  messages(name: string): readonly Message[] {
    const id = this.#archive.resolve(name);
    let messages = this.#messages.get(id);
    if (!messages) {
      const waiting = this.#outbox.all().filter(({ to }) => this.#archive.resolve(to) === id);
      const here: readonly Message[] = this.#archive.list(id).filter((message) => !message.hidden);
      messages = here.concat(waiting.map((entry) => this.waiting(entry)));
      this.#messages.set(id, messages);
    }
    return messages;
  }

  conversation(name: string): Conversation | undefined {
    const id = this.#archive.resolve(name);
    const conv = this.#archive.get(id);
    if (!conv && !id.startsWith("user:")) return undefined;
    const messages = this.messages(id);
    const blocked = !!this.#archive.own.get(conv ? nameOf(conv) : id);
    const before = this.#conversations.get(id);
    if (before?.messages === messages && before.conv === conv && before.shown.blocked === blocked) return before.shown;
    const last = messages.at(-1);
    const shown = { ...(conv ? fields(conv, this.#archive.list(id)) : unnamed(id)), blocked, ...(last && { last }) };
    this.#conversations.set(id, { conv, messages, shown });
    return shown;
  }

  conversations(): readonly Conversation[] {
    if (this.#isAllStale) {
      const ids = new Set(this.#archive.all().map((conv) => conv.id));
      for (const { to } of this.#outbox.all()) ids.add(this.#archive.resolve(to));
      const activity = (one: Conversation) => Math.max(one.last?.ts ?? 0, this.#archive.get(one.id)?.ts ?? 0);
      const all = [...ids].flatMap((id) => this.conversation(id) ?? []).sort((a, b) => activity(b) - activity(a));
      if (all.length !== this.#all.length || all.some((one, at) => one !== this.#all[at])) this.#all = all;
      this.#isAllStale = false;
    }
    return this.#all;
  }

  /** Without its number, also when it has one: what lies before it may still be on its way. */
  waiting({ mid, body, ts, re, cseq, error }: Entry): Message {
    return {
      mid,
      from: this.#archive.user ?? "",
      ts,
      body: JSON.parse(body),
      rev: 0,
      deleted: false,
      ...(re && { re }),
      reactions: {},
      state: error ? "failed" : cseq ? "sent" : "sending",
      ...(error && { error }),
    };
  }
}

function fields(kept: Kept, list: readonly Placed[]): Conversation {
  const { told, theirs, behind, eseq, origin, ts, role, cleared, counted, removed, notices, data, ...conv } = kept;
  return { ...conv, ...(data != null && { data }), head: Math.max(conv.head, behind?.cseq ?? 0), unread: countUnread(kept, list) };
}

/** Nobody has written there yet. */
function unnamed(id: string): Conversation {
  return { id, kind: "direct", with: id.slice(5), head: 0, read: 0, unread: 0 };
}
