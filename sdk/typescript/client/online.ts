/**
 * The calls that only a server can answer: loaded with the first of them, as they are of no use before there is a connection.
 *
 * It imports no code from the core, so that the core stays one piece.
 */
import type { Command } from "./calls.ts";
import type { Driver } from "./driver.ts";
import { download, upload, uploadQueued } from "./files.ts";
import type { Answer, Answered } from "./frames.ts";
import { isUnused, type Remote } from "./remote.ts";
import { history, search, thread } from "./search.ts";
import type { State } from "./state.ts";
import type { AbortOptions, ChatClient, ClientMessage, DeviceRegistration, Download, FoundMessage, HistoryPage, HistoryPosition, Member, Profile, PushSubscriptionData, SearchPage, SearchQuery, UploadedFile, UploadOptions } from "./types.ts";
import type { MessageEntry } from "./writes.ts";

/** A new group is usable without its event; it only does not show yet. */
const EVENT_TIME_MAX_MS = 5000;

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
  | "makeGroup"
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
    // The ID of a conversation that the user is not in fails here, before the whole list is read.
    if (!isUnused(name) && !archive.get(name)) await this.#ask({ t: "hist", conv: name, limit: 1 });
    const conv = await this.#find(name);
    const before = archive.list(conv)[0]?.cseq;
    const { head = 0, cleared = 0 } = archive.get(conv) ?? {};
    // Nothing is visible before the first message, or among the cleared ones.
    if ((before ? before - 1 : head) <= cleared) return false;
    const page = await this.#ask<"page">({ t: "hist", conv, limit: 50, ...(before && { before }) });
    this.#state.session.mailbox.older(conv, page, before);
    this.#driver.run();
    // A list that is full takes no more in.
    return !!page.more && archive.list(conv)[0]?.cseq !== before;
  }

  async loadConversations(): Promise<boolean> {
    return this.#loadPage(50);
  }

  async #loadPage(limit: number): Promise<boolean> {
    const { mailbox } = this.#state.session;
    const cursor = mailbox.next;
    if (cursor === null) return false;
    mailbox.more(cursor, await this.#ask<"convs">({ t: "convs", cursor, limit }));
    this.#driver.run();
    return mailbox.next !== null;
  }

  /** Loads the list until it has this conversation, because the protocol cannot ask for a single one. Returns its ID if it exists. */
  async #find(name: string): Promise<string> {
    const { archive } = this.#state;
    while (!archive.get(archive.resolve(name)) && (await this.#loadPage(PAGE_LEN_MAX)));
    return archive.resolve(name);
  }

  /** The server's ID, or `user:NAME` for a direct conversation that does not exist. */
  async #id(name: string): Promise<string> {
    return isUnused(name) ? this.#find(name) : name;
  }

  async makeGroup(name: string, users: readonly string[]): Promise<string> {
    const { conv } = await this.#ask<"ok">({ t: "mk", mid: this.#state.mid(), name, users });
    // The answer to a command may be quicker than its event.
    await this.#until(() => !!this.#state.archive.get(conv!), EVENT_TIME_MAX_MS);
    return conv!;
  }

  async members(name: string): Promise<readonly Member[]> {
    const { archive } = this.#state;
    const conv = archive.resolve(name);
    const roleBefore = archive.get(conv)?.role;
    const members: Member[] = [];
    let cursor: string | null = null;
    do {
      const page: Answered<"members"> = await this.#ask({ t: "members", conv, ...(cursor && { cursor }) });
      members.push(...(page.members as Member[]));
      cursor = page.next;
    } while (cursor);
    archive.setMembers(conv, members.map(({ user }) => user));
    // Large groups do not tell who comes and goes. Others do, perhaps after this answer.
    const kept = archive.get(conv);
    if (kept && kept.members !== members.length && archive.isLarge(conv, members.length)) archive.put({ ...kept, members: members.length });
    // An event that changed the role meanwhile may be newer than this list.
    const now = archive.get(conv);
    const role = members.find(({ user }) => user === archive.user)?.role;
    if (now?.kind === "group" && now.role === roleBefore && now.role !== role) archive.put({ ...now, role });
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
    const { session } = this.#state;
    const conv = await this.#id(name);
    if (isUnused(conv)) return undefined;
    const { msgs } = await this.#ask<"page">({ t: "hist", conv, before: cseq + 1, limit: 1 });
    const wire = msgs.find((message) => message.cseq === cseq);
    return wire && session.mailbox.single(conv, wire);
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

  async registerPush(subscription: PushSubscriptionData | undefined): Promise<void> {
    const registration = { t: "push.reg", provider: "webpush", token: JSON.stringify(subscription), text: true };
    await this.#register(subscription && registration);
  }

  async registerDevice({ provider, token, text, quiet }: DeviceRegistration): Promise<void> {
    await this.#register({ t: "push.reg", provider, token, text, quiet });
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

  uploadQueued(entry: MessageEntry, signal: AbortSignal): Promise<void> {
    return uploadQueued(this.#remote, entry, signal, () => this.#driver.run());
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
    return download(this.#remote, this.#state.uploadedTo.get(conv) ?? (await this.#id(conv)), file);
  }

  async search(query: SearchQuery): Promise<SearchPage> {
    return search(this.#remote, { ...query, conv: query.conv && (await this.#id(query.conv)) });
  }

  async thread(conv: string, cseq: number, { signal }: AbortOptions = {}): Promise<readonly FoundMessage[]> {
    return thread(this.#remote, await this.#id(conv), cseq, signal);
  }

  async history(conv: string, at: HistoryPosition, limit?: number): Promise<HistoryPage> {
    return history(this.#remote, await this.#id(conv), at, limit);
  }

  get #remote(): Remote {
    return { state: this.#state, ask: (command) => this.#ask(command) };
  }

  /** Whether it came true in time. */
  #until(isTrue: () => boolean, timeMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (inTime: boolean) => {
        stop();
        clearTimeout(timer);
        resolve(inTime);
      };
      const look = () => void (isTrue() && end(true));
      const stop = this.#chat.listen(look);
      const timer = setTimeout(end, timeMs, false);
      look();
    });
  }

  /** Asks the server, again after a break, until there is an answer or time is up. */
  #ask<T extends Answer["t"]>(command: Command): Promise<Answered<T>> {
    const { session } = this.#state;
    const answer = new Promise<Answered<T>>((resolve, reject) => {
      if (session.isStopped) reject(new Error("the client has stopped"));
      else session.calls.add(command, (answer, error) => (answer ? resolve(answer as Answered<T>) : reject(error)));
    });
    this.#driver.run();
    return answer;
  }
}
