/** The {@link ChatClient} that an application holds: its calls become entries of the outbox and commands of the session. */
import { nameOf } from "./archive.ts";
import { FILES_MAX } from "./bodies.ts";
import { refusal } from "./calls.ts";
import { Driver, type Surroundings } from "./driver.ts";
import type { OnlineCalls } from "./online.ts";
import type { Entry } from "./outbox.ts";
import type { Owner } from "./owner.ts";
import { SignOut } from "./sign-out.ts";
import type { State } from "./state.ts";
import type { Audience, Body, ChatClient, ClientConversation, ClientMessage, Connection, Feature, GroupNotice, Member, SendDelay, SendOptions, SignOutOptions, SignOutReason, SignOutResult, StoredMessage, Update, WaitOptions } from "./types.ts";
import { timeoutOf, Waits } from "./waits.ts";

/** What servers take. */
const BODY_LEN_MAX = 65_536;
/** How long `close` waits for messages that would be lost: enough for a first connection and a failover. */
const CLOSE_TIMEOUT_MS = 10_000;
/** How long it waits for messages that stay in the store. */
const CLOSE_TIMEOUT_PERSISTENT_MS = 2000;
/** How long `signOut` waits for unsent messages, and then for the removal of push registrations. */
const SIGN_OUT_TIMEOUT_MS = 3000;

const NO_NOTICES: readonly GroupNotice[] = [];

const ONLINE = "loadOlder loadConversations makeGroup addMembers removeMembers leave changeRole members setTimer edit delete react hide block mute setArchived showPresence registerPush pin pins loadMessage rename clear profiles report upload download search thread history registerDevice";

export interface Storage {
  readonly owner: Owner;
  /** Whether the outbox outlasts this client. */
  readonly isPersistent: boolean;
  /** Releases the store, after the client has closed. */
  readonly end: () => void;
}

export interface Client extends OnlineCalls {}

export class Client implements ChatClient {
  readonly #state: State;
  readonly #driver: Driver;
  readonly #listeners = new Set<(update: Update) => void>();
  readonly #waits: Waits;
  readonly #signOut: SignOut;
  readonly #isPersistent: boolean;
  readonly #end: () => void;
  #closing: Promise<void> | undefined;

  constructor(state: State, around: Omit<Surroundings, "changed">, { owner, isPersistent, end }: Storage) {
    this.#state = state;
    this.#waits = new Waits(state);
    this.#isPersistent = isPersistent;
    this.#driver = new Driver(state, { ...around, changed: (changes) => this.#changed(changes) });
    this.#signOut = new SignOut(state, this.#driver, owner);
    const wake = () => {
      if (globalThis.document?.hidden) return;
      state.session.wake();
      this.#driver.run();
    };
    const listening = new AbortController();
    globalThis.addEventListener?.("online", wake, listening);
    globalThis.document?.addEventListener("visibilitychange", wake, listening);
    this.#end = () => {
      listening.abort();
      end();
    };
    for (const name of ONLINE.split(" ") as (keyof OnlineCalls)[]) {
      this[name] = (...args: readonly unknown[]) => this.#online(name, args) as Promise<never>;
    }
    owner.onSignOut((reason) => this.#signOut.follow(reason));
    this.#driver.run();
  }

  get user(): string | undefined {
    return this.#state.archive.user;
  }

  get connection(): Connection {
    return this.#state.session.connection;
  }

  conversations(): readonly ClientConversation[] {
    return this.#state.view.conversations();
  }

  conversation(conv: string): ClientConversation | undefined {
    return this.#state.view.conversation(conv);
  }

  messages(conv: string): readonly ClientMessage[] {
    return this.#state.view.messages(conv);
  }

  get features(): readonly Feature[] {
    return this.#state.session.features;
  }

  get banned(): boolean {
    return this.#state.session.isBanned;
  }

  get signedOut(): SignOutReason | undefined {
    return this.#state.session.signedOut;
  }

  pinned(conv: string): readonly number[] {
    return this.#state.archive.pins.list(this.#id(conv));
  }

  role(conv: string): Member["role"] | undefined {
    return this.#state.archive.get(this.#id(conv))?.role;
  }

  notices(conv: string): readonly GroupNotice[] {
    return this.#state.archive.get(conv)?.notices ?? NO_NOTICES;
  }

  get unread(): number {
    return this.#state.session.mailbox.total.value;
  }

  sendDelay(conv: string): SendDelay | undefined {
    return this.#state.outbox.delay(conv);
  }

  async ready(options?: WaitOptions): Promise<void> {
    await this.#waits.ready(timeoutOf(options));
  }

  async send(conv: string, body: Body, options: SendOptions = {}): Promise<ClientMessage> {
    const entry = this.#post(conv, jsonText(body), options);
    await this.#driver.durable();
    return this.#state.view.waiting(entry);
  }

  async sendAndWait(conv: string, body: Body, options: WaitOptions & SendOptions = {}): Promise<StoredMessage> {
    const timeoutMs = timeoutOf(options);
    const entry = this.#post(conv, jsonText(body), options);
    try {
      const [receipt] = await Promise.all([this.#waits.stored(entry, timeoutMs), this.#driver.durable()]);
      return { ...this.#state.view.waiting(entry), ...receipt, mid: entry.mid, state: "sent" };
    } catch (error) {
      // The caller gets the error, and failed messages would fill the outbox.
      await this.discard(conv, entry.mid);
      throw error;
    }
  }

  async flush(options?: WaitOptions): Promise<void> {
    await this.#waits.flush(timeoutOf(options));
  }

  failed(): ReturnType<ChatClient["failed"]> {
    const { outbox, view } = this.#state;
    return outbox.all().flatMap((entry) => (entry.error ? [{ ...view.waiting(entry), mid: entry.mid, conv: this.#id(entry.to) }] : []));
  }

  async discard(_conv: string, mid: string): Promise<void> {
    if (!this.#state.outbox.get(mid)?.error) return;
    this.#state.outbox.remove(mid);
    await this.#driver.durable();
  }

  async retry(_conv: string, mid: string): Promise<void> {
    const entry = this.#state.outbox.get(mid);
    if (!entry?.error) return;
    this.#state.outbox.remove(mid);
    this.#post(entry.to, entry.body, entry);
    await this.#driver.durable();
  }

  markRead(name: string, upto: number): void {
    const { archive } = this.#state;
    const conv = archive.get(this.#id(name));
    const read = Math.min(upto, conv?.head ?? 0);
    if (!conv || read <= conv.read) return;
    archive.put({ ...conv, read });
    this.#driver.runSoon();
  }

  get pushKey(): string | undefined {
    return this.#state.session.pushKey;
  }

  typing(conv: string): void {
    const id = this.#id(conv);
    // Nobody is told of a conversation that does not exist yet.
    if (this.#state.archive.get(id)) this.#state.session.typing(id);
    this.#driver.run();
  }

  whoTypes(conv: string): readonly string[] {
    return this.#state.session.company.whoTypes(this.#id(conv));
  }

  watch(users: readonly string[]): void {
    this.#state.session.company.watch(users);
    this.#driver.run();
  }

  presence(user: string): { readonly online: boolean; readonly seen?: number } | undefined {
    return this.#state.session.company.presence(user);
  }

  get visibleTo(): Audience {
    return (this.#state.archive.own.get("show") ?? "everybody") as Audience;
  }

  listen(listener: (update: Update) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async countUnsent(): Promise<number> {
    if (this.#signOut.result) return 0;
    if (this.#closing) throw new Error("the chat was closed");
    return this.#signOut.countUnsent();
  }

  async signOut(options: SignOutOptions = {}): Promise<SignOutResult> {
    const timeoutMs = timeoutOf(options, SIGN_OUT_TIMEOUT_MS);
    if (!options.discardUnsent && !this.#signOut.result) {
      await this.#waits.drain(timeoutMs);
      const unsent = await this.countUnsent();
      const message = `not signed out: ${unsent} unsent ${unsent === 1 ? "message" : "messages"} would be lost; pass discardUnsent to continue`;
      if (unsent) throw Object.assign(new Error(message), { unsent });
    }
    if (this.#closing && !this.#signOut.result) throw new Error("the chat was closed");
    try {
      return await this.#signOut.request(timeoutMs);
    } finally {
      // The result reports what was lost.
      await this.close().catch(() => {});
    }
  }

  async close(options?: WaitOptions): Promise<void> {
    // Only the first call reports lost messages.
    if (this.#closing) return this.#closing.catch(() => {});
    this.#closing = this.#close(timeoutOf(options, this.#isPersistent ? CLOSE_TIMEOUT_PERSISTENT_MS : CLOSE_TIMEOUT_MS));
    return this.#closing;
  }

  async #close(timeoutMs: number): Promise<void> {
    const { outbox, session } = this.#state;
    const failure = await this.#waits.drain(timeoutMs);
    // What was taken in is acked only when it is kept.
    await this.#driver.durable().catch(() => {});
    await this.#signOut.result?.catch(() => {});
    const unsent = outbox.unsent();
    const error = failure ?? (unsent.length ? this.#waits.unsentError(unsent) : outbox.discarded);
    this.#driver.closed = true;
    session.stop("closed", "the chat was closed");
    await this.#driver.durable().catch(() => {});
    await this.#signOut.result?.catch(() => {});
    this.#end();
    if (!error) return;
    if (!this.#isPersistent) throw error;
    if (!this.signedOut) console.warn(`chatcells: closed with messages left in the stored outbox: ${error.message}`);
  }

  #changed(changes: readonly Update[]): void {
    // Listeners must find the conversations gone when they learn of it.
    if (this.signedOut) this.#signOut.follow(this.signedOut);
    this.#waits.check();
    for (const change of changes) {
      for (const listener of this.#listeners) {
        try {
          listener(change);
        } catch (error) {
          console.error(error);
        }
      }
    }
  }

  async #online(name: keyof OnlineCalls, args: readonly unknown[]): Promise<unknown> {
    if (this.#signOut.result) throw new Error(this.#state.session.signOutMessage("user"));
    // Some browsers never load again what they once failed to load.
    if (globalThis.navigator?.onLine === false) throw new Error("the device is offline");
    const { changes, newest } = this.#state.outbox;
    const change = [args[0] as string, newest] as const;
    // These decide who gets a message, and for how long.
    if (/Members|Timer/.test(name)) changes.add(change);
    try {
      const { Online } = await import("./online.ts");
      const calls = new Online(this, this.#state, this.#driver, jsonText, newest);
      return await (calls[name] as (...args: readonly unknown[]) => unknown)(...args);
    } finally {
      changes.delete(change);
      this.#driver.run();
    }
  }

  #post(conv: string, body: string, { re, files = [] }: Pick<Entry, "re" | "files">): Entry {
    if (this.#signOut.result) throw new Error(this.#state.session.signOutMessage("user"));
    if (this.#driver.closed) throw new Error("the chat was closed");
    if (!Array.isArray(files) || files.some((id) => typeof id !== "string")) throw new TypeError("files must be an array of file IDs");
    if (files.length > FILES_MAX) throw refusal({ code: 413, name: "too_large", temp: false, msg: `a message has at most ${FILES_MAX} files` });
    const { archive, clock, outbox, session } = this.#state;
    // Direct conversations go by their user's name, so that it does not matter when they get their id.
    const known = archive.get(this.#id(conv));
    const entry = outbox.add({ mid: this.#state.mid(), to: known ? nameOf(known) : conv, body, ts: clock.unix(), re, ...(files.length && { files: [...files] }) });
    session.company.sent(this.#id(conv));
    return entry;
  }

  #id(conv: string): string {
    return this.#state.archive.resolve(conv);
  }
}

/** A body as the server will see it. One past its limit would cost the connection. */
function jsonText(body: Body): string {
  const text = JSON.stringify(body);
  if (text === undefined) throw new TypeError("body must be a JSON value");
  if (new TextEncoder().encode(text).length <= BODY_LEN_MAX) return text;
  throw refusal({ code: 413, name: "too_large", temp: false, msg: `body exceeds ${BODY_LEN_MAX} bytes` });
}
