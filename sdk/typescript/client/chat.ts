/** The {@link ChatClient} that an application holds: its calls become entries of the outbox and commands of the session. */
import { Adoption } from "./adoption.ts";
import { nameOf } from "./archive.ts";
import type { Command } from "./calls.ts";
import { type ChangeCalls, changeCalls } from "./changes.ts";
import { Driver, type Surroundings } from "./driver.ts";
import { encodeBody, encodeCommand, encodeMessage } from "./encode.ts";
import type { Online, OnlineCalls } from "./online.ts";
import type { Outcome, Receipt } from "./outbox.ts";
import type { Owner } from "./owner.ts";
import { SignOut } from "./sign-out.ts";
import type { Slot } from "./slots.ts";
import type { State } from "./state.ts";
import type { Transients } from "./transient.ts";
import type { Audience, Body, ChatClient, ClientConversation, ClientMessage, Connection, Feature, GroupNotice, Member, PendingChange, SendDelay, SendOptions, SignOutOptions, SignOutReason, SignOutResult, StoredMessage, Update, UploadedFile, UploadProgress, WaitOptions, WriteOptions } from "./types.ts";
import { timeoutOf, Waits } from "./waits.ts";
import { type MessageEntry, OWN } from "./writes.ts";

/** How long `close` waits for messages that would be lost: enough for a first connection and a failover. */
const CLOSE_TIMEOUT_MS = 10_000;
/** How long it waits for messages that stay in the store. */
const CLOSE_TIMEOUT_PERSISTENT_MS = 2000;
/** How long `signOut` waits for unsent messages, and then for the removal of push registrations. */
const SIGN_OUT_TIMEOUT_MS = 3000;

/** A new group is usable without its event; it only does not show yet. */
const EVENT_TIMEOUT_MS = 5000;

/** The server drops a larger signal without a response. */
const SIGNAL_LEN_MAX = 1024;

const NOBODY: readonly string[] = [];

const ONLINE = "loadOlder loadConversation loadConversations findConversations members registerPush pins loadMessage profiles upload download search thread history registerDevice viewRoom";

export interface Storage {
  readonly owner: Owner;
  /** Absent if no other tab can share the store. */
  readonly slot: Slot | undefined;
  /** Whether the outbox outlasts this client. */
  readonly isPersistent: boolean;
  /** Releases the store, after the client has closed. */
  readonly end: () => void;
}

export interface Client extends OnlineCalls, ChangeCalls {}

export class Client implements ChatClient {
  readonly #state: State;
  readonly #driver: Driver;
  readonly #listeners = new Set<(update: Update) => void>();
  readonly #waits: Waits;
  readonly #signOut: SignOut;
  readonly #adoption: Adoption | undefined;
  readonly #isPersistent: boolean;
  readonly #end: () => void;
  #closing: Promise<void> | undefined;

  constructor(state: State, around: Omit<Surroundings, "changed" | "upload" | "transient">, { owner, slot, isPersistent, end }: Storage) {
    this.#state = state;
    this.#waits = new Waits(state);
    this.#isPersistent = isPersistent;
    this.#driver = new Driver(state, {
      ...around,
      upload: (mid) => void this.#upload(mid),
      transient: () => void this.#online("attachTransients", []).catch(console.warn),
      changed: (changes) => this.#changed(changes),
    });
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
    Object.assign(this, changeCalls(async (to, command, options) => void (await this.#change(to, command, options))));
    this.#adoption = slot && new Adoption(state, this.#driver, owner, slot);
    owner.onSignOut((reason) => this.#signOut.follow(reason));
    this.#driver.run();
  }

  /** For a subclass that adapts the client to a platform. */
  protected get driver(): Driver {
    return this.#driver;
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
    return this.signedOut === "banned";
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

  knownMembers(conv: string): readonly string[] | undefined {
    return this.#state.archive.members(conv);
  }

  notices(conv: string): readonly GroupNotice[] {
    return this.#state.archive.notices.list(this.#id(conv));
  }

  blockedUsers(): readonly string[] {
    return this.#state.archive.blocks.list();
  }

  get unread(): number {
    return this.#state.session.mailbox.total.value;
  }

  sendDelay(conv: string): SendDelay | undefined {
    return this.#state.outbox.delay(conv);
  }

  setBackground(on: boolean): void {
    this.#state.session.setBackground(on);
    this.#driver.run();
  }

  async ready(options?: WaitOptions): Promise<void> {
    await this.#waits.ready(timeoutOf(options));
  }

  async send(conv: string, body: Body, options: SendOptions = {}): Promise<ClientMessage> {
    const entry = this.#post(conv, body, options);
    await this.#driver.durable();
    return this.#state.view.waiting(entry);
  }

  async sendAndWait(conv: string, body: Body, options: WaitOptions & SendOptions = {}): Promise<StoredMessage> {
    const timeoutMs = timeoutOf(options);
    const entry = this.#post(conv, body, options);
    try {
      const [receipt] = await Promise.all([this.#waits.outcome(entry, timeoutMs), this.#driver.durable()]);
      return { ...this.#state.view.waiting(entry), ...(receipt as Receipt), mid: entry.mid, state: "sent" };
    } catch (error) {
      // The caller gets the error, and failed messages would fill the outbox.
      await this.discard(conv, entry.mid);
      throw error;
    }
  }

  async makeGroup(name: string, users: readonly string[], { timeoutMs }: WaitOptions = {}): Promise<string> {
    // In a queue of its own, because it waits for the cells of its members.
    const { conv = "" } = (await this.#change(OWN + this.#state.mid(), { t: "mk", name, users }, { timeoutMs })) || {};
    await this.#waits.listed(conv, EVENT_TIMEOUT_MS);
    return conv;
  }

  release({ conv, id }: Pick<UploadedFile, "conv" | "id">): void {
    this.#state.outbox.releases.add({ conv, file: id });
    this.#driver.runSoon();
  }

  async flush(options?: WaitOptions): Promise<void> {
    await this.#waits.flush(timeoutOf(options));
  }

  failed(): ReturnType<ChatClient["failed"]> {
    const { outbox, view } = this.#state;
    return outbox.messages().flatMap((entry) => (entry.error ? [{ ...view.waiting(entry), mid: entry.mid, conv: this.#id(entry.to) }] : []));
  }

  async discard(_conv: string, mid: string): Promise<void> {
    if (!this.#state.outbox.get(mid)?.error) return;
    this.#state.outbox.remove(mid);
    await this.#driver.durable();
  }

  async retry(_conv: string, mid: string): Promise<void> {
    this.#state.outbox.retry(mid);
    await this.#driver.durable();
  }

  async cancel(_conv: string, mid: string): Promise<boolean> {
    if (!this.#state.outbox.cancel(mid)) return false;
    await this.#driver.durable();
    return true;
  }

  pendingChanges(): readonly PendingChange[] {
    return this.#state.outbox.changes();
  }

  pendingFile(id: string): Blob | undefined {
    return this.#state.outbox.file(id);
  }

  sendProgress(mid: string): UploadProgress | undefined {
    return this.#state.outbox.upload(mid)?.progress;
  }

  markRead(name: string, upto: number): void {
    const { archive } = this.#state;
    const conv = archive.get(this.#id(name));
    const read = Math.min(upto, conv?.head ?? 0);
    if (!conv) return;
    if (read > conv.read) archive.put({ ...conv, read });
    const pending = this.pendingChanges().filter((change) => change.conv === nameOf(conv) && "marked" in change.command).at(-1);
    if (pending ? pending.command["marked"] : conv.marked) {
      // Through the outbox, because it must not overtake the mark.
      const unmarked = this.#change(name, { t: "set", conv: name, marked: false }, { until: "queued" });
      unmarked.catch((error) => console.warn("chatcells: failed to clear the unread mark:", error));
    }
    if (read > conv.read) this.#driver.runSoon();
  }

  get pushKey(): string | undefined {
    return this.#state.session.pushKey;
  }

  get pushKeys(): ChatClient["pushKeys"] {
    return this.#state.session.pushKeys;
  }

  signal(conv: string, data: unknown): void {
    const text = encodeBody(data, undefined, SIGNAL_LEN_MAX);
    this.#transient((transients) => transients.signal(conv, text));
  }

  typing(conv: string): void {
    this.#transient((transients) => transients.typing(conv));
  }

  whoTypes(conv: string): readonly string[] {
    return this.#state.session.transients?.company.whoTypes(this.#id(conv)) ?? NOBODY;
  }

  watch(users: readonly string[]): void {
    const copy = [...users];
    this.#state.session.withTransients(({ company }) => company.watch(copy));
    this.#driver.run();
  }

  presence(user: string): { readonly online: boolean; readonly seen?: number } | undefined {
    return this.#state.session.transients?.company.presence(user);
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
      const message = `not signed out: ${unsent} unsent message${unsent === 1 ? "" : "s"} would be lost; pass discardUnsent to continue`;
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
    await this.#adoption?.running;
    await this.#driver.durable().catch(() => {});
    await this.#signOut.result?.catch(() => {});
    this.#end();
    if (!error) return;
    if (!this.#isPersistent) throw error;
    if (!this.signedOut) console.warn(`chatcells: closed with writes left in the stored outbox: ${error.message}`);
  }

  #changed(changes: readonly Update[]): void {
    // Listeners must find the conversations gone when they learn of it.
    if (this.signedOut) this.#signOut.follow(this.signedOut);
    this.#waits.check();
    this.#adoption?.check();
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

  /** What is transient is not worth sending later. */
  #transient(work: (transients: Transients) => void): void {
    if (this.connection.state === "live") this.#state.session.withTransients(work);
    this.#driver.run();
  }

  async #online(name: keyof Online, args: readonly unknown[]): Promise<unknown> {
    this.#assertSignedIn();
    return ((await this.#load())[name] as (...args: readonly unknown[]) => unknown)(...args);
  }

  async #load(): Promise<Online> {
    // Some browsers never load again what they once failed to load.
    if (globalThis.navigator?.onLine === false) throw new Error("the device is offline");
    const { Online } = await import("./online.ts");
    return new Online(this, this.#state, this.#driver);
  }

  async #upload(mid: string): Promise<void> {
    const { outbox } = this.#state;
    const signal = outbox.upload(mid)?.ending.signal;
    if (!signal) return;
    try {
      await (await this.#load()).uploadQueued(mid, signal);
    } catch (error) {
      // The module did not load.
      if (!signal.aborted) outbox.refused(mid, { code: 503, name: "unavailable", temp: true, msg: (error as Error).message });
    }
    this.#driver.run();
  }

  #post(conv: string, body: Body, options: SendOptions): MessageEntry {
    const { message, blobs } = encodeMessage(body, options, () => this.#state.mid());
    const entry = this.#state.outbox.add({ ...this.#envelope(conv), ...message }, blobs);
    this.#state.session.transients?.company.sent(this.#id(conv));
    return entry;
  }

  async #change(to: string, command: Command, options: WriteOptions = {}): Promise<Exclude<Outcome, Error> | false> {
    const timeoutMs = timeoutOf(options);
    const { conv } = command;
    const copy = encodeCommand({ ...command, conv: typeof conv === "string" ? this.#id(conv) : conv });
    const entry = this.#state.outbox.add({ ...this.#envelope(to), command: copy });
    // A failure of the store comes first: the change is not queued then.
    const [stored, outcome] = await Promise.allSettled([this.#driver.durable(), options.until !== "queued" && this.#waits.outcome(entry, timeoutMs)]);
    if (stored.status === "rejected") throw stored.reason;
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  #envelope(conv: string): Pick<MessageEntry, "mid" | "to" | "ts"> {
    const { archive, clock } = this.#state;
    this.#assertSignedIn();
    if (this.#driver.closed) throw new Error("the chat was closed");
    if (typeof conv !== "string") throw new TypeError("conv must be a string");
    // Direct conversations go by their user's name, so that it does not matter when they get their id.
    const known = archive.get(this.#id(conv));
    return { mid: this.#state.mid(), to: known ? nameOf(known) : conv, ts: clock.unix() };
  }

  #assertSignedIn(): void {
    if (this.#signOut.result) throw new Error(this.#state.session.signOutMessage("user"));
  }

  #id(conv: string): string {
    return this.#state.archive.resolve(conv);
  }
}
