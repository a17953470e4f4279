/**
 * The calls that only a server can answer: loaded with the first of them, as they are of no use before there is a connection.
 *
 * It imports no code from the core, so that the core stays one piece.
 */
import type { Kept } from "./archive.ts";
import type { Command } from "./calls.ts";
import type { Driver } from "./driver.ts";
import { download, upload } from "./files.ts";
import type { Answer, Answered, Event } from "./frames.ts";
import { isUnused, type Remote } from "./remote.ts";
import { history, search, thread } from "./search.ts";
import type { State } from "./state.ts";
import type { AbortOptions, Audience, Body, ChatClient, ClientMessage, DeviceRegistration, Download, FoundMessage, HistoryPage, HistoryPosition, Member, Profile, PushSubscriptionData, ReportReason, SearchPage, SearchQuery, UploadedFile, UploadOptions } from "./types.ts";

/** A new group is usable without its event; it only does not show yet. */
const EVENT_TIME_MAX_MS = 5000;
/** For what was asked or written before: as long as a command waits for its answer. */
const WAIT_TIME_MAX_MS = 30_000;

/** The server's limit for one `profiles` command. */
const PROFILES_MAX = 50;

/** A group with more members is a large one. */
const TOLD_MEMBERS_MAX = 256;

/** As far as one can tell: by its size, or because its messages had to be fetched. `counted`: its members, if they have just been asked for. */
function isLarge({ kind, eseq, members = 0 }: Kept, counted = 0): boolean {
  // Imported messages are fetched in a direct conversation too.
  return kind === "group" && (eseq > 0 || Math.max(members, counted) >= TOLD_MEMBERS_MAX);
}

/** Of each chat, by what they change: the end of the last change that has not ended. */
const changes = new WeakMap<State, Map<string, Promise<unknown>>>();

export type OnlineCalls = Pick<
  ChatClient,
  | "loadOlder"
  | "loadConversations"
  | "makeGroup"
  | "addMembers"
  | "removeMembers"
  | "leave"
  | "changeRole"
  | "members"
  | "edit"
  | "delete"
  | "react"
  | "hide"
  | "block"
  | "setTimer"
  | "mute"
  | "setArchived"
  | "showPresence"
  | "registerPush"
  | "pin"
  | "pins"
  | "loadMessage"
  | "rename"
  | "clear"
  | "profiles"
  | "report"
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
  readonly #jsonText: (body: Body) => string;
  readonly #newest: number;
  readonly #changes: Map<string, Promise<unknown>>;

  /** For one call. `jsonText` refuses what is too long; `newest` is the outbox's last place when the application called. */
  constructor(chat: ChatClient, state: State, driver: Driver, jsonText: (body: Body) => string, newest: number) {
    this.#newest = newest;
    changes.set(state, (this.#changes = changes.get(state) ?? new Map()));
    this.#jsonText = jsonText;
    this.#chat = chat;
    this.#state = state;
    this.#driver = driver;
  }

  async loadOlder(name: string): Promise<boolean> {
    const { archive } = this.#state;
    const conv = archive.resolve(name);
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
    const { mailbox } = this.#state.session;
    const cursor = mailbox.next;
    if (cursor === null) return false;
    mailbox.more(cursor, await this.#ask<"convs">({ t: "convs", cursor, limit: 50 }));
    this.#driver.run();
    return mailbox.next !== null;
  }

  async makeGroup(name: string, users: readonly string[]): Promise<string> {
    const { conv } = await this.#ask<"ok">({ t: "mk", mid: this.#state.mid(), name, users });
    // The answer to a command may be quicker than its event.
    await this.#until(() => !!this.#state.archive.get(conv!), EVENT_TIME_MAX_MS);
    return conv!;
  }

  async addMembers(conv: string, users: readonly string[]): Promise<void> {
    // What was written before is not for those who come.
    await this.#members(conv, users, { t: "add", users }, this.#newest);
  }

  async removeMembers(conv: string, users: readonly string[]): Promise<void> {
    await this.#members(conv, users, { t: "remove", users });
  }

  async leave(conv: string): Promise<void> {
    // What is changed or sent after the leaving is refused.
    await Promise.all(this.#pending(conv).map((thing) => this.#changes.get(thing)));
    await this.#sent(conv, Infinity);
    // So does the server answer who was removed.
    await this.#ask({ t: "leave", mid: this.#state.mid(), conv }).catch((error) => {
      if (error.code !== 404) throw error;
    });
  }

  /** What unfinished changes of this conversation concern. */
  #pending(conv: string): string[] {
    return [...this.#changes.keys()].filter((thing) => thing.startsWith(conv));
  }

  /** Until the messages to a conversation have an answer, up to this place of the outbox. */
  async #sent(conv: string, upto: number): Promise<void> {
    const { archive, outbox, session } = this.#state;
    const isOpen = () => outbox.all().some(({ n, to, cseq, error }) => n <= upto && !cseq && !error && archive.resolve(to) === archive.resolve(conv));
    const isSent = () => session.isStopped || !isOpen();
    if (!(await this.#until(isSent, WAIT_TIME_MAX_MS))) throw new Error("earlier messages to this conversation are still unsent");
  }

  async changeRole(conv: string, user: string, role: Member["role"]): Promise<void> {
    if (role !== "owner") return this.#members(conv, [user], { t: "role", user, role });
    // A transfer changes two roles, and earlier changes may need the role that the caller gives up.
    const things = [...this.#pending(conv), `${conv} user:${user}`, `${conv} user:${this.#chat.user}`];
    await this.#inTurn(things, () => this.#ask({ t: "role", conv, mid: this.#state.mid(), user, role }));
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
    // Large groups do not tell who comes and goes. Others do, perhaps after this answer.
    const kept = archive.get(conv);
    if (kept && kept.members !== members.length && isLarge(kept, members.length)) archive.put({ ...kept, members: members.length });
    // An event that changed the role meanwhile may be newer than this list.
    const now = archive.get(conv);
    const role = members.find(({ user }) => user === archive.user)?.role;
    if (now?.kind === "group" && now.role === roleBefore && now.role !== role) archive.put({ ...now, role });
    this.#driver.run();
    return members;
  }

  async rename(conv: string, name: string): Promise<void> {
    await this.#inTurn([`${conv} name`], () => this.#ask({ t: "rename", conv, mid: this.#state.mid(), name }));
  }

  async pin(name: string, cseq: number, on: boolean): Promise<void> {
    const { archive } = this.#state;
    const conv = archive.resolve(name);
    // All pins of a conversation keep their order, because an unpin makes room for the next pin.
    await this.#inTurn([`${conv} #${cseq}`, `${conv} pins`], () => this.#ask({ t: "pin", conv, cseq, on }));
    // No event follows a pin that changed nothing, and this device may not have known of it.
    if (archive.pins.list(conv).includes(cseq) !== on) archive.pins.refresh(conv);
    this.#driver.run();
  }

  async pins(name: string): Promise<readonly number[]> {
    const { archive } = this.#state;
    const conv = archive.resolve(name);
    if (isUnused(conv)) return [];
    await this.#inTurn([`${conv} pins`], async () => {
      const version = archive.pins.version(conv);
      const { pins } = await this.#ask<"pins">({ t: "pins", conv });
      archive.pins.fetched(conv, pins, version);
      this.#driver.run();
    });
    return archive.pins.list(conv);
  }

  async loadMessage(name: string, cseq: number): Promise<ClientMessage | undefined> {
    const { archive, session } = this.#state;
    const conv = archive.resolve(name);
    if (isUnused(conv)) return undefined;
    const { msgs } = await this.#ask<"page">({ t: "hist", conv, before: cseq + 1, limit: 1 });
    const wire = msgs.find((message) => message.cseq === cseq);
    return wire && session.mailbox.single(conv, wire);
  }

  async clear(name: string, upto: number): Promise<void> {
    const { archive, view } = this.#state;
    const conv = archive.resolve(name);
    if (upto === 0) return;
    // The server clamps `upto` to its head, which is at least this one.
    const head = view.conversation(conv)?.head ?? 0;
    await this.#inTurn([`${conv} clear`], () => this.#ask({ t: "clear", conv, upto }));
    if (head) this.#apply({ u: 0, k: "clear", conv, upto: Math.min(upto, head) });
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

  async report(conv: string, cseq: number, reason: ReportReason): Promise<void> {
    await this.#about(conv, { t: "report", cseq, reason });
  }

  async edit(conv: string, cseq: number, body: Body): Promise<void> {
    await this.#about(conv, { t: "edit", mid: this.#state.mid(), cseq, body: JSON.parse(this.#jsonText(body)) });
  }

  async delete(conv: string, cseq: number): Promise<void> {
    await this.#about(conv, { t: "del", cseq });
  }

  async react(conv: string, cseq: number, key: string, on: boolean): Promise<void> {
    await this.#about(conv, { t: "react", cseq, key, on });
  }

  async hide(conv: string, cseq: number): Promise<void> {
    await this.#about(conv, { t: "hide", cseq });
  }

  async block(user: string, on: boolean): Promise<void> {
    await this.#inTurn([`block ${user}`], () => this.#ask({ t: on ? "block" : "unblock", user }));
    this.#apply({ u: 0, k: "block", user, on });
  }

  async setTimer(name: string, ms: number): Promise<void> {
    const { archive, outbox } = this.#state;
    const kept = () => archive.get(archive.resolve(name));
    // A direct conversation may get its id meanwhile.
    await this.#inTurn([`${kept()?.with ? `user:${kept()?.with}` : name} timer`], async () => {
      await this.#sent(name, this.#newest);
      // The answer to its first message may be quicker than its event.
      await this.#until(() => !!kept() || !outbox.all().some(({ to, cseq }) => to === name && cseq), EVENT_TIME_MAX_MS);
      await this.#ask({ t: "timer", conv: archive.resolve(name), ttl_ms: ms });
      // No event follows there.
      const conv = kept();
      if (conv && isLarge(conv)) archive.put({ ...conv, timer: { ms } });
      this.#driver.run();
    });
  }

  async mute(conv: string, until: number): Promise<void> {
    await this.#about(conv, { t: "set", mute_until: until });
  }

  async setArchived(conv: string, on: boolean): Promise<void> {
    await this.#about(conv, { t: "set", archived: on });
  }

  async showPresence(to: Audience): Promise<void> {
    await this.#inTurn(["show"], () => this.#ask({ t: "show", presence: to }));
    this.#apply({ u: 0, k: "show", presence: to });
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
    await this.#inTurn(["push"], async () => {
      if (registration) {
        effects.write("push", registration);
        await this.#driver.durable();
      }
      await this.#ask(registration ?? { t: "push.unreg" });
      if (!registration) effects.write("push", undefined);
      this.#driver.run();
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

  download(conv: string, file: string): Promise<Download> {
    return download(this.#remote, conv, file);
  }

  search(query: SearchQuery): Promise<SearchPage> {
    return search(this.#remote, query);
  }

  thread(conv: string, cseq: number, { signal }: AbortOptions = {}): Promise<readonly FoundMessage[]> {
    return thread(this.#remote, conv, cseq, signal);
  }

  history(conv: string, at: HistoryPosition, limit?: number): Promise<HistoryPage> {
    return history(this.#remote, conv, at, limit);
  }

  get #remote(): Remote {
    return { state: this.#state, ask: (command) => this.#ask(command) };
  }

  /** What was so already is no event, and this device may not have known. */
  #apply(event: Event): void {
    this.#state.session.mailbox.apply(event);
    this.#driver.run();
  }

  /** Of one message, or of how a conversation is shown. */
  async #about(name: string, command: Command): Promise<void> {
    const conv = this.#state.archive.resolve(name);
    await this.#inTurn([`${conv} #${command.cseq}`], () => this.#ask({ ...command, conv }));
  }

  /** Of these members of a group, after its messages up to this place of the outbox. */
  async #members(conv: string, users: readonly string[], command: Command, after = 0): Promise<void> {
    await this.#inTurn(users.map((user) => `${conv} user:${user}`), async () => {
      await this.#sent(conv, after);
      await this.#ask({ ...command, conv, mid: this.#state.mid() });
    });
  }

  /** One change of a thing after the other: one that is refused for now goes again, and would undo a later one. */
  #inTurn(things: readonly string[], change: () => Promise<unknown>): Promise<unknown> {
    const { clock } = this.#state;
    const last = this.#changes;
    const until = clock.now() + WAIT_TIME_MAX_MS;
    const inTime = () => (clock.now() < until ? change() : Promise.reject(new Error("request timed out")));
    const before = things.flatMap((thing) => last.get(thing) ?? []);
    const done = before.length ? Promise.all(before).then(inTime) : change();
    const end = () => things.forEach((thing) => last.get(thing) === ended && last.delete(thing));
    const ended: Promise<void> = done.then(end, end);
    for (const thing of things) last.set(thing, ended);
    return done;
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
