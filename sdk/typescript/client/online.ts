/**
 * The calls that only a server can answer: loaded with the first of them, as they are of no use before there is a connection.
 *
 * It imports no code from the core, so that the core stays one piece.
 */
import type { Command } from "./calls.ts";
import type { Driver } from "./driver.ts";
import { download, upload, uploadedTo, uploadQueued } from "./files.ts";
import type { Answer, Answered } from "./frames.ts";
import { single, takeOlder, withAllNotices } from "./pages.ts";
import { isUnused, type Remote, refused } from "./remote.ts";
import { history, search, thread } from "./search.ts";
import type { State } from "./state.ts";
import { Transients } from "./transient.ts";
import type { AbortOptions, ChatClient, ClientConversation, ClientMessage, ConversationQuery, DeviceRegistration, Download, FoundConversations, HistoryPage, HistoryPosition, Member, Profile, PushOptions, PushSubscriptionData, Refusal, Replies, SearchPage, SearchQuery, UploadedFile, UploadOptions, ViewedRoom } from "./types.ts";

/** The application's commands that wait for an answer, beside those for a cell that is down. */
const CALLS_MAX = 1000;
/** The server's limit for one `profiles` command. */
const PROFILES_MAX = 50;
/** And for one page. */
const PAGE_LEN_MAX = 100;

/** Of each client: the end of its latest change of the push registration. */
const registrations = new WeakMap<State, Promise<unknown>>();

export type OnlineCalls = Pick<
  ChatClient,
  | "loadOlder"
  | "loadConversations"
  | "loadConversation"
  | "findConversations"
  | "members"
  | "registerPush"
  | "pins"
  | "loadMessage"
  | "profiles"
  | "upload"
  | "download"
  | "search"
  | "thread"
  | "history"
  | "registerDevice"
  | "viewRoom"
>;

export class Online implements OnlineCalls {
  readonly #chat: ChatClient;
  readonly #state: State;
  readonly #driver: Driver;

  constructor(chat: ChatClient, state: State, driver: Driver) {
    this.#chat = chat;
    this.#state = state;
    this.#driver = driver;
  }

  async loadOlder(name: string): Promise<boolean> {
    const { archive } = this.#state;
    const listed = await this.loadConversation(name).catch((error) => this.#unlessEmpty(name, error));
    if (!listed) return false;
    const conv = listed.id;
    const before = archive.list(conv)[0]?.cseq;
    const { head = 0, cleared = 0 } = archive.get(conv) ?? {};
    // Nothing is visible before the first message, or among the cleared ones.
    if ((before ? before - 1 : head) <= cleared) return false;
    const page = await this.#ask<"page">({ t: "hist", conv, limit: 50, ...(before && { before }) });
    takeOlder(this.#state, conv, page, before);
    this.#driver.run();
    // A list that is full takes no more in.
    return !!page.more && archive.list(conv)[0]?.cseq !== before;
  }

  /** A direct conversation with a key has no summary until its first message, but it has a history. */
  async #unlessEmpty(conv: string, error: Partial<Refusal>): Promise<undefined> {
    if (error.code !== 404) throw error;
    const { msgs } = await this.#ask<"page">({ t: "hist", conv, limit: 1 });
    // Its first message may have arrived meanwhile.
    if (msgs.length && !this.#state.archive.get(conv)) throw error;
    return undefined;
  }

  async loadConversation(name: string): Promise<ClientConversation> {
    const { archive, session, view } = this.#state;
    if (!isUnused(name) && !archive.get(name)) {
      session.mailbox.found(await this.#ask<"convs">({ t: "convs", conv: name }));
      this.#driver.run();
    }
    const conv = await this.#id(name);
    await this.#loadNotices(conv);
    const conversation = view.conversation(conv);
    if (!conversation) throw refused(404, "not_found", "the conversation does not exist, or the user is not a member");
    return conversation;
  }

  /** Fetches the pages of the messages that came with the summary, for the notices between them. */
  async #loadNotices(conv: string): Promise<void> {
    const { archive } = this.#state;
    const upto = archive.get(conv)?.lacksNotices;
    if (upto === undefined) return;
    const first = archive.list(conv)[0]?.cseq ?? upto;
    // The notices after a message are in the page that has the next one, or else in the newest page.
    for (let before = upto + 2; ; ) {
      const isNewest = before > (archive.get(conv)?.head ?? 0) + 1;
      const page = await this.#ask<"page">({ t: "hist", conv, ...(!isNewest && { before }), limit: Math.min(Math.max(before - first, 1), PAGE_LEN_MAX) });
      if (archive.get(conv)?.lacksNotices !== upto) return;
      archive.notices.add(conv, page.notices);
      // Messages that are on their way can fill the newest page.
      before = Math.min(page.msgs[0]?.cseq ?? 0, (archive.get(conv)?.head ?? 0) + 1);
      if (!page.more || before <= first) break;
    }
    const kept = archive.get(conv);
    if (kept) archive.put({ ...kept, lacksNotices: undefined });
    this.#driver.run();
  }

  async findConversations({ tag, unread, archived, kind, cursor, limit }: ConversationQuery): Promise<FoundConversations> {
    const { session, view } = this.#state;
    const page = await this.#ask<"convs">({ t: "convs", tag, unread, archived, kind, cursor, limit });
    session.mailbox.found(page);
    this.#driver.run();
    return { conversations: page.convs.flatMap(({ conv }) => view.conversation(conv) ?? []), next: page.next ?? null, unread: page.unread ?? 0 };
  }

  async loadConversations(): Promise<boolean> {
    return this.#loadPage(50);
  }

  async #loadPage(limit: number): Promise<boolean> {
    const { mailbox } = this.#state.session;
    if (mailbox.next === undefined) await this.#awaitSession();
    const cursor = mailbox.next;
    if (cursor === null) return false;
    mailbox.more(cursor, await this.#ask<"convs">({ t: "convs", cursor, limit }));
    this.#driver.run();
    return mailbox.next !== null;
  }

  /** Loads the list until it has this conversation, because the protocol cannot ask for one by its user. Returns its ID if it exists. */
  async #find(name: string): Promise<string> {
    const { archive } = this.#state;
    while (!archive.get(archive.resolve(name)) && (await this.#loadPage(PAGE_LEN_MAX)));
    return archive.resolve(name);
  }

  /** The server's ID, or `user:NAME` for a direct conversation that does not exist. */
  async #id(name: string): Promise<string> {
    return isUnused(name) ? this.#find(name) : name;
  }

  async members(name: string): Promise<readonly Member[]> {
    const { archive } = this.#state;
    const conv = archive.resolve(name);
    const members: Member[] = [];
    let cursor: string | null = null;
    do {
      const page: Answered<"members"> = await this.#ask({ t: "members", conv, ...(cursor && { cursor }) });
      members.push(...(page.members as Member[]));
      cursor = page.next;
    } while (cursor);
    const users = members.map(({ user }) => user);
    if (users.join("\n") !== archive.members(conv)?.join("\n")) archive.setMembers(conv, users);
    this.#driver.run();
    return members;
  }

  async pins(name: string): Promise<readonly number[]> {
    const { archive } = this.#state;
    const conv = await this.#id(name);
    if (isUnused(conv)) return [];
    const version = archive.pins.version(conv);
    const { pins } = await this.#ask<"pins">({ t: "pins", conv });
    archive.pins.fetched(conv, pins, version);
    this.#driver.run();
    return archive.pins.list(conv);
  }

  async loadMessage(name: string, cseq: number): Promise<ClientMessage | undefined> {
    const conv = await this.#id(name);
    if (isUnused(conv)) return undefined;
    const { msgs } = await this.#ask<"page">({ t: "hist", conv, before: cseq + 1, limit: 1 });
    const wire = msgs.find((message) => message.cseq === cseq);
    return wire && single(this.#state, conv, wire);
  }

  async profiles(users: readonly string[]): Promise<readonly Profile[]> {
    const all: Profile[] = [];
    for (let at = 0; at < users.length; at += PROFILES_MAX) {
      const { profiles } = await this.#ask<"profiles">({ t: "profiles", users: users.slice(at, at + PROFILES_MAX) });
      for (const { user, rev, name, avatar, data } of profiles) {
        all.push({ user, rev, ...(name != null && { name }), ...(avatar != null && { avatar }), ...(data != null && { data }) });
      }
    }
    return all;
  }

  async registerPush(subscription: PushSubscriptionData | undefined, { app, text = true, quiet, tz }: PushOptions = {}): Promise<void> {
    const registration = { t: "push.reg", provider: "webpush", token: JSON.stringify(subscription), text, app, quiet, tz };
    await this.#register(subscription && registration);
  }

  async registerDevice({ provider, token, text, app, quiet, tz }: DeviceRegistration): Promise<void> {
    await this.#register({ t: "push.reg", provider, token, text, app, quiet, tz });
  }

  /** The store has a registration before the server does, so that a sign-out in any tab can remove it. */
  async #register(registration: Command | undefined): Promise<void> {
    const { effects } = this.#state;
    const register = async (): Promise<void> => {
      if (registration) {
        effects.write("push", registration);
        await this.#driver.durable();
      }
      await this.#ask(registration ?? { t: "push.unreg" });
      if (!registration) effects.write("push", undefined);
      this.#driver.run();
    };
    // One at a time, because one that is retried would undo a later one.
    const done = registrations.get(this.#state)?.then(register, register) ?? register();
    registrations.set(this.#state, done);
    await done;
  }

  async uploadQueued(mid: string, signal: AbortSignal): Promise<void> {
    const { outbox } = this.#state;
    const entry = outbox.get(mid);
    if (!entry || !("body" in entry)) return;
    await uploadQueued(this.#remote, entry, signal, () => this.#driver.run()).catch((error: Partial<Refusal>) => {
      // Only the server's refusal is final. Without an answer, the outbox tries again.
      const { code = 503, reason = "unavailable", temporary = true, message } = error;
      if (!signal.aborted) outbox.refused(mid, { code, name: reason, temp: temporary, msg: message });
    });
  }

  async upload(conv: string, data: Blob | Uint8Array | ArrayBuffer, options: UploadOptions = {}): Promise<UploadedFile> {
    const { signal } = options;
    signal?.throwIfAborted();
    const ending = new AbortController();
    const abort = () => ending.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    const stop = this.#chat.listen(() => this.#state.session.isStopped && ending.abort(new Error("the client has stopped")));
    try {
      return await upload(this.#remote, conv, data, { ...options, signal: ending.signal });
    } finally {
      stop();
      signal?.removeEventListener("abort", abort);
    }
  }

  async download(conv: string, file: string): Promise<Download> {
    return download(this.#remote, uploadedTo.get(this.#state)?.get(conv) ?? (await this.#id(conv)), file);
  }

  async search(query: SearchQuery): Promise<SearchPage> {
    return search(this.#remote, { ...query, conv: query.conv && (await this.#id(query.conv)) });
  }

  async thread(conv: string, cseq: number, { signal }: AbortOptions = {}): Promise<Replies> {
    return thread(this.#remote, await this.#id(conv), cseq, signal);
  }

  async history(conv: string, at: HistoryPosition, limit?: number): Promise<HistoryPage> {
    const page = await history(this.#remote, await this.#id(conv), at, limit);
    this.#driver.run();
    return page;
  }

  async viewRoom(conv: string): Promise<ViewedRoom> {
    return this.attachTransients().rooms.view(conv);
  }

  attachTransients(): Transients {
    const { session } = this.#state;
    session.transients ??= new Transients(this.#chat, this.#remote, () => this.#driver.runSoon());
    for (const work of session.deferred.splice(0)) work(session.transients);
    this.#driver.run();
    return session.transients;
  }

  get #remote(): Remote {
    return { state: this.#state, ask: (command) => this.#ask(command), release: (conv, id) => this.#chat.release({ conv, id }) };
  }

  async #awaitSession(): Promise<void> {
    await this.#ask({ t: "ping" });
  }

  async #ask<T extends Answer["t"]>(command: Command): Promise<Answered<T>> {
    const answer: Answer = await this.#request(command);
    if (answer.t !== "page") return answer as Answered<T>;
    const fetchBefore = (before: number) => this.#request<"page">({ t: "hist", conv: command.conv, before, limit: before - (answer.msgs[0]?.cseq ?? 0) });
    return { ...answer, ...(await withAllNotices(answer, fetchBefore)) } as Answer as Answered<T>;
  }

  /** Asks the server, again after a break, until there is an answer or time is up. */
  #request<T extends Answer["t"]>(command: Command): Promise<Answered<T>> {
    const { session } = this.#state;
    const answer = new Promise<Answered<T>>((resolve, reject) => {
      if (session.isStopped) reject(new Error("the client has stopped"));
      else if (session.calls.size >= CALLS_MAX + session.calls.down) reject(new Error("too many pending commands"));
      else session.calls.add(command, (answer, error) => (answer ? resolve(answer as Answered<T>) : reject(error)));
    });
    this.#driver.run();
    return answer;
  }
}
