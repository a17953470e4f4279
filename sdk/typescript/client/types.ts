/**
 * What an application sees of a chat: its conversations, their messages, and what it may do.
 *
 * All data here is a snapshot: never changed in place, replaced when something happened.
 */
import type { ClientConversation, ConversationQuery, FoundConversations, NotifyLevel } from "./conversations.ts";
import type { AbortOptions, DeviceRegistration, Download, GroupNotice, HistoryPage, HistoryPosition, PushOptions, Replies, SearchPage, SearchQuery, SendOptions, UploadedFile, UploadOptions, UploadProgress } from "./content.ts";
import type { ViewedRoom } from "./room-types.ts";

export type * from "./content.ts";
export type * from "./conversations.ts";
export type * from "./room-types.ts";

/** Who may see when somebody is online: `contacts` are those with whom they chat. */
export type Audience = "everybody" | "contacts" | "nobody";

/** Any JSON value. Our own apps send a string, which is shown as text. */
export type Body = unknown;

/** How far a message of one's own has got. Others' messages are `sent`. */
export type MessageState =
  /** In the outbox: it goes out by itself, also after the page was closed and opened again. */
  | "sending"
  /** Durable on a majority of the cell. */
  | "sent"
  /** One of the other user's devices has it (direct conversations only). */
  | "delivered"
  /** The other user has read it; in a group, nobody says so by itself. */
  | "read"
  /** Refused, or too old to be tried again: see {@link ClientMessage.error}. */
  | "failed";

export interface ClientMessage {
  /** Chosen by the sender; known before the server answered. Absent on messages older than 35 days. */
  readonly mid?: string;
  /** Place in the conversation, from 1 without gaps; absent until the server gave one. */
  readonly cseq?: number;
  readonly from: string;
  /** Unix milliseconds: the server's time, or this device's until the server answered. */
  readonly ts: number;
  /** Absent when the message was deleted. */
  readonly body?: Body;
  /** 0, and 1 more for each edit. */
  readonly rev: number;
  readonly deleted: boolean;
  /** It ends by itself then, by this device's clock, and is not in {@link ChatClient.messages} any more: Unix milliseconds. */
  readonly exp?: number;
  /** The message that this one answers. */
  readonly re?: number;
  /** From {@link SendOptions.album}, while it is in the outbox. */
  readonly album?: string;
  /** How many messages answer this one, wherever they lie in history. Absent if none do. */
  readonly replies?: number;
  /** Who reacted with what: `{"👍": ["alice", "bob"]}`. */
  readonly reactions: Readonly<Record<string, readonly string[]>>;
  /** Each key's total, once a message has more than 256 reactions. `reactions` is then incomplete. */
  readonly counts?: Readonly<Record<string, number>>;
  /** Any JSON that the backend has attached, such as a link preview. An edit removes it. */
  readonly meta?: unknown;
  /** The backend is still writing it. The text of `body` grows with each `messages` update, until an edit stores the final body. */
  readonly streaming?: true;
  /** This revision is the final body of a stream. Do not label it as edited. */
  readonly streamed?: true;
  readonly state: MessageState;
  /** Why it failed, for people. */
  readonly error?: string;
  /** The application's backend posted it. `from` can be any ID, and no client can edit it. */
  readonly system?: true;
  /** A placeholder for a message that the server has lost. It is `deleted` and `system`, `from` is no user, and `ts` is approximate. */
  readonly lost?: true;
}

/** What the application's backend has published about a user. Every user has one; `rev` is 0 until it is first set. */
export interface Profile {
  readonly user: string;
  readonly rev: number;
  readonly name?: string;
  /** An https URL. */
  readonly avatar?: string;
  readonly data?: unknown;
}

export type ReportReason = "spam" | "abuse" | "other";

/** What the connection is doing. */
export type Connection =
  | { readonly state: "connecting" }
  /** Everything that was missed has been taken in. */
  | { readonly state: "live" }
  /** `retryAt`: Unix milliseconds of the next attempt, or `Infinity` during {@link ChatClient.setBackground}. */
  | { readonly state: "waiting"; readonly retryAt: number; readonly why: string }
  /** For good: another tab took over, the token was refused, … A new {@link ChatClient} is needed. */
  | { readonly state: "stopped"; readonly why: "replaced" | "token" | "closed" | "protocol" | "store"; readonly message: string };

/** What changed, as {@link ChatClient.listen} reports it. Later releases add kinds and fields: ignore those that you do not know. */
export type Update =
  | { readonly kind: "connection" }
  /** The list of conversations, or one's fields. */
  | { readonly kind: "conversations" }
  /** The messages of this conversation, or their states. */
  | { readonly kind: "messages"; readonly conv: string }
  /** A direct conversation got its id from the server: `from` (`user:NAME`) is `to` now. */
  | { readonly kind: "named"; readonly from: string; readonly to: string }
  /** A message came in that this user has not read, from somebody else: what a notification shows. Who sends has read what was before, also what a large group has not brought yet. A streamed message is reported when it is complete. */
  | { readonly kind: "incoming"; readonly conv: string; readonly message: ClientMessage }
  /** Who is typing in this conversation. */
  | { readonly kind: "typing"; readonly conv: string }
  /** Who is online. */
  | { readonly kind: "presence" }
  /** {@link ChatClient.features} changed. */
  | { readonly kind: "features" }
  /** {@link ChatClient.pinned} changed for this conversation. */
  | { readonly kind: "pins"; readonly conv: string }
  /** A group was renamed. Large groups do not report `by`. */
  | { readonly kind: "renamed"; readonly conv: string; readonly name: string; readonly by?: string; readonly ts: number }
  /** This user cleared the messages up to `upto`, on this device or another one. */
  | { readonly kind: "cleared"; readonly conv: string; readonly upto: number }
  /** {@link ChatClient.role} changed for this group. */
  | { readonly kind: "role"; readonly conv: string }
  /** {@link ChatClient.sendDelay} changed for some conversations. */
  | { readonly kind: "delay" }
  /** A message was edited, deleted, hidden, annotated or reacted to. It need not be in {@link ChatClient.messages}, and is then also reported for a new reply. */
  | { readonly kind: "amended"; readonly conv: string; readonly cseq: number }
  /** The client has skipped events of a large group, and started again with its newest messages. Any earlier one may have changed. */
  | { readonly kind: "skipped"; readonly conv: string }
  /** {@link ChatClient.pendingChanges} changed. */
  | { readonly kind: "pending" }
  /** A change has failed that no call is waiting for, for example one from before a reload. `error` is a {@link Refusal} if the server refused it. */
  | { readonly kind: "refused"; readonly mid: string; readonly change: PendingChange; readonly error: Error }
  /** The server has made the change that had this `mid` in {@link ChatClient.pendingChanges}. For a new group, `created` is its ID. */
  | { readonly kind: "confirmed"; readonly mid: string; readonly created: string | undefined }
  /** {@link ChatClient.sendProgress} changed for this message. */
  | { readonly kind: "progress"; readonly mid: string }
  /** Another member or the backend has sent a {@link ChatClient.signal}. `data` is untrusted. */
  | { readonly kind: "signal"; readonly conv: string; readonly from: string; readonly data: unknown }
  /** {@link ViewedRoom.state} changed for this room. */
  | { readonly kind: "room"; readonly conv: string }
  /** Never delivered. It stands for the kinds of later releases, so that no `switch` can be exhaustive. */
  | { readonly kind: `future:${string}` };

/** An optional capability of the cluster. Later releases add names. `rename` also covers the transfer of a group's ownership. */
export type Feature = "apps" | "clear" | "files" | "pins" | "profiles" | "rename" | "reports" | "search" | "views" | (string & Record<never, never>);

export interface Member {
  readonly user: string;
  readonly role: "owner" | "admin" | "member";
}

/** The options of `openClient`. */
export interface ClientOptions {
  /**
   * A token, or a function that the client calls whenever it needs a new one.
   *
   * With a string, the client stops when the server no longer accepts it. If the function throws or returns no token, the client reports
   * the cause in {@link ChatClient.connection} and calls it again after a growing pause.
   */
  readonly token: string | TokenProvider;
  /**
   * The cluster's base URLs, such as `https://chat.example.org` or `https://example.org/chat/`, which are tried in turn. In a browser, the
   * default is the page's origin. A URL whose path has no final slash is the WebSocket endpoint itself.
   */
  readonly urls?: readonly string[];
  /** Whose chat it is. What several users of one browser keep is told apart by it: give it always or never. */
  readonly user?: string;
  /**
   * Where outbox, cursor and what was seen are kept. In a browser IndexedDB by default, else memory.
   *
   * Each open tab has a part of IndexedDB to itself and is a device of its own; what a closed tab left unsent goes out from another open
   * tab, or from the next one. A store of your own serves one {@link ChatClient} at a time.
   */
  readonly store?: Store;
  /** Distinguishes devices of one user, `[A-Za-z0-9._-]{1,64}`. Made and kept in the store by default, one for each open tab. */
  readonly device?: string;
  /** A WebSocket class for runtimes without a global one, such as that of the `ws` package. */
  readonly webSocket?: new (url: string, protocol: string) => WebSocketLike;
  /**
   * How to talk to the server. By default (`auto`) over a WebSocket and, where a proxy does not let it through, over a `stream` of events with
   * requests beside it; where a proxy holds that back, too, with a request for every few events (`poll`).
   */
  readonly transport?: "auto" | "websocket" | "stream" | "poll";
  /** The name of the IndexedDB database, `chatcells` by default. Use a different one for each cluster that the same origin connects to. */
  readonly database?: string;
  /**
   * Returns the base URLs of other gateways of the same cluster. The client calls it when all of `urls` have failed, and then alternates
   * between both lists. It skips URLs without TLS if `urls` use TLS.
   */
  readonly fallbackUrls?: () => readonly string[];
}

export type TokenProvider = () => string | null | undefined | PromiseLike<string | null | undefined>;

/** The part of a WebSocket that the client uses. The handlers receive the standard events, whose types differ between implementations. */
export interface WebSocketLike {
  onopen: unknown;
  onmessage: unknown;
  onclose: unknown;
  onerror: unknown;
  send(data: string): void;
  close(): void;
}

export interface WaitOptions {
  /** How long to wait, in milliseconds. `Infinity` removes the limit. */
  readonly timeoutMs?: number;
}

/** The options of a change: an edit, a reaction, a block, … */
export interface WriteOptions extends WaitOptions {
  /**
   * `confirmed`, the default: the call resolves when the server has made the change, and rejects with its {@link Refusal}. After `timeoutMs`
   * (30 s by default), or if the client stops, it rejects with an error whose `queued` is true, and the change stays in the outbox.
   *
   * `queued`: it resolves when the change is durable in the outbox. A `refused` update reports a later failure.
   */
  readonly until?: "confirmed" | "queued";
}

/** A write in the outbox that is not a message. */
export interface PendingChange {
  readonly mid: string;
  /** A group's ID, or `user:NAME`. Absent if it concerns no conversation. */
  readonly conv?: string;
  /** As in the protocol, without `conv` and `mid`: `{ t: "timer", ttl_ms: 60000 }`. */
  readonly command: { readonly t: string; readonly [field: string]: unknown };
}

/** `user`: the application called `signOut`, in this tab or another one. */
export type SignOutReason = "user" | "revoked" | "banned";

export interface SignOutOptions extends WaitOptions {
  /** Signs out at once, even if messages are unsent. Warn the user first: see {@link ChatClient.countUnsent}. */
  readonly discardUnsent?: boolean;
}

export interface SignOutResult {
  /** The number of unsent messages that were removed. */
  readonly discarded: number;
  /** False if the server has not confirmed the removal of the push registration. Invalidate the token with its push provider then. */
  readonly pushRemoved: boolean;
}

/** A message that the server has stored. */
export interface StoredMessage extends ClientMessage {
  /** The server's ID of the conversation. */
  readonly conv: string;
  readonly mid: string;
  readonly cseq: number;
}

/** Why the server does not accept messages at the moment, for example because of slow mode, or because a quota is used up or a disk is nearly full. */
export interface SendDelay {
  /** As in the protocol: 429 or 503. */
  readonly code: number;
  /** As in the protocol: `slow_down`, `unavailable`, … */
  readonly reason: string;
  /** The server's explanation. */
  readonly message: string;
  /** The earliest time of the next attempt, in Unix milliseconds. */
  readonly retryAt: number;
}

/** The result of `PushSubscription.toJSON()`. It is declared here so that programs compile without the DOM types. */
export interface PushSubscriptionData {
  endpoint?: string;
  expirationTime?: number | null;
  keys?: Record<string, string>;
}

/** A key-value store whose writes are durable and in order when their promise resolves. Values are structured-cloneable. */
export interface Store {
  /** Everything whose key begins like this, by ascending key. */
  list(prefix: string): Promise<[key: string, value: unknown][]>;
  /** All of it or nothing; `undefined` removes the key. */
  write(changes: readonly [key: string, value: unknown][]): Promise<void>;
  close(): void;
}

/** An answer that says no. */
export interface Refusal extends Error {
  /** As in the protocol: 403, 404, 413, … */
  readonly code: number;
  /** As in the protocol: `denied`, `not_found`, … With `rejected`, `message` is the reason that the application's backend gave. */
  readonly reason: string;
  /** The same may succeed later. */
  readonly temporary: boolean;
}

/**
 * A user's chat on this device. It connects, resumes, and sends what is in the outbox by itself.
 *
 * Reading is synchronous and works offline, from what was synced. Where `conv` is wanted, `user:NAME` names the direct conversation with that user.
 *
 * Messages and all calls that take {@link WriteOptions} go through the outbox, in order per conversation, and outlast a restart.
 *
 * A call that requires a feature fails at once with a {@link Refusal} if the cluster has not enabled that feature.
 *
 * Later releases add members, so do not implement this interface: for a test double, `Pick` the members that you use.
 */
export interface ChatClient {
  /** Known after the first welcome, or from the store. */
  readonly user: string | undefined;
  readonly connection: Connection;
  /** Those known here, newest activity first. */
  conversations(): readonly ClientConversation[];
  conversation(conv: string): ClientConversation | undefined;
  /** Without gaps, ascending: the newest ones that are here, then the outbox. May begin empty: {@link loadOlder} fetches the newest ones, too. */
  messages(conv: string): readonly ClientMessage[];
  /** Fetches what comes before {@link messages}, and the conversation if it is not listed yet. False: it begins there. An unknown ID gives 404. */
  loadOlder(conv: string): Promise<boolean>;
  /** Fetches more of {@link conversations}. False: these are all. */
  loadConversations(): Promise<boolean>;
  /** Lists a conversation, however old, and fetches the {@link notices} beside its messages. It rejects with 404 if the user is not a member, or a chat with a key has no message yet. */
  loadConversation(conv: string): Promise<ClientConversation>;
  /** Fetches one page of the conversations that match, and adds them to {@link conversations}. Requires the feature `views`. */
  findConversations(query: ConversationQuery): Promise<FoundConversations>;
  /**
   * Puts a message into the outbox; resolves when it is durable there. What becomes of it shows in {@link messages}.
   *
   * Each `Blob` in the body is stored with it, uploaded, and replaced by its file ID: `{ files: [{ id: file, name: file.name }] }`. A `type`
   * beside such an `id` is replaced by the one that the server detects.
   */
  send(conv: string, body: Body, options?: SendOptions): Promise<ClientMessage>;
  /** Drops a failed message, or sends it again under a new id. */
  discard(conv: string, mid: string): Promise<void>;
  retry(conv: string, mid: string): Promise<void>;
  /**
   * Withdraws a message that is `sending`. If the server turns out to have stored it, the client deletes it. False: it is not `sending`.
   *
   * It also withdraws one of {@link pendingChanges}, which then fails with an `AbortError`. False: the server is about to answer it.
   */
  cancel(conv: string, mid: string): Promise<boolean>;
  /** The changes that the server has not confirmed, oldest first. The rest of the state does not include them yet. */
  pendingChanges(): readonly PendingChange[];
  /** The content of a file in the outbox, by the ID that its message's body has there. */
  pendingFile(id: string): Blob | undefined;
  /** The bytes of all of a message's files, while they are being uploaded. */
  sendProgress(mid: string): UploadProgress | undefined;
  /** This user has seen everything up to here. It also clears `marked`. */
  markRead(conv: string, upto: number): void;
  /** Sets `marked` until the next {@link markRead}. Requires the feature `views`. */
  markUnread(conv: string, options?: WriteOptions): Promise<void>;
  /** Reads all conversations, listed or not, or those with `tag`, as they are when the server gets the command. Requires the feature `views`. */
  markAllRead(options?: WriteOptions & { readonly tag?: string }): Promise<void>;

  /** Resolves to the ID that the server chooses. After `timeoutMs`, it rejects with an error whose `queued` is true, and stays in the outbox. */
  makeGroup(name: string, users: readonly string[], options?: WaitOptions): Promise<string>;
  addMembers(conv: string, users: readonly string[], options?: WriteOptions): Promise<void>;
  /** If it fails, so do the messages that are queued behind it. */
  removeMembers(conv: string, users: readonly string[], options?: WriteOptions): Promise<void>;
  /** Makes this user a member of an open group. Its event then lists it. Requires the feature `apps`. */
  join(conv: string, options?: WriteOptions): Promise<void>;
  /**
   * Follows an open group without joining it, also across reconnects. Resolves with its newest messages. It rejects with 404 if the group
   * is not open, 403 if the user was removed, 413 beyond 16 rooms, and 400 without a WebSocket. Requires the feature `apps`.
   */
  viewRoom(conv: string): Promise<ViewedRoom>;
  leave(conv: string, options?: WriteOptions): Promise<void>;
  /** `owner` transfers the group to `user`, and the caller becomes an admin. That requires the feature `rename`. */
  changeRole(conv: string, user: string, role: Member["role"], options?: WriteOptions): Promise<void>;
  /** All of them, page by page. */
  members(conv: string): Promise<readonly Member[]>;
  /** The users that {@link members} returned last. It works offline, for example to complete mentions, and no event updates it. */
  knownMembers(conv: string): readonly string[] | undefined;

  /** New messages end by themselves after so long: 5 seconds to a year, or 0, and they stay. In a group its admins choose. If it fails, so do the messages that are queued behind it. */
  setTimer(conv: string, ms: number, options?: WriteOptions): Promise<void>;

  edit(conv: string, cseq: number, body: Body, options?: WriteOptions): Promise<void>;
  /** For everybody. */
  delete(conv: string, cseq: number, options?: WriteOptions): Promise<void>;
  react(conv: string, cseq: number, key: string, on: boolean, options?: WriteOptions): Promise<void>;

  /** Deletes a message for oneself, on all one's devices. */
  hide(conv: string, cseq: number, options?: WriteOptions): Promise<void>;
  /** That user's messages to oneself alone are refused from now on, or taken again. They are not told. Nobody need have written before. */
  block(user: string, on: boolean, options?: WriteOptions): Promise<void>;
  /** Sorted. It works offline, and a `conversations` update reports each change. Without the feature `views`, it can be incomplete. */
  blockedUsers(): readonly string[];
  /** Which messages cause a push notification. Requires the feature `views`. */
  setNotify(conv: string, notify: NotifyLevel, options?: WriteOptions): Promise<void>;
  /** No notifications until then (Unix milliseconds); 0 ends it. */
  mute(conv: string, until: number, options?: WriteOptions): Promise<void>;
  /** Puts a conversation away, or takes it back. */
  setArchived(conv: string, on: boolean, options?: WriteOptions): Promise<void>;

  /** The `applicationServerKey` for `PushManager.subscribe()`. Absent where the server sends no pushes to browsers. */
  readonly pushKey: string | undefined;
  /** The same for each of the cluster's named apps. Absent if none has Web Push. */
  readonly pushKeys: Readonly<Record<string, string>> | undefined;
  /** This device is told of messages while it is closed; `undefined` ends that. */
  registerPush(subscription: PushSubscriptionData | undefined, options?: PushOptions): Promise<void>;

  /** Says that this user is typing; call it on every key, it is told at most every few seconds. */
  typing(conv: string): void;
  /** Sends up to 1 KiB of JSON to the connected members and viewers. It is dropped while offline, and beyond five a second. Requires the feature `apps`. */
  signal(conv: string, data: unknown): void;
  /** Who is typing there right now, without oneself. */
  whoTypes(conv: string): readonly string[];
  /** Whose presence is wanted: those on the screen, at most 200. */
  watch(users: readonly string[]): void;
  /** `undefined`: not known. `seen`: Unix milliseconds. */
  presence(user: string): { readonly online: boolean; readonly seen?: number } | undefined;
  /** Who sees when this user is online, and when they were. */
  readonly visibleTo: Audience;
  showPresence(to: Audience, options?: WriteOptions): Promise<void>;

  /**
   * Waits until the outbox is sent, and disconnects. The client is closed afterwards even if the promise rejects.
   *
   * With the default in-memory store, it waits up to 10 s, and rejects if a message is lost. With IndexedDB or a store of your own, it waits
   * up to 2 s and logs a warning about the remaining messages, which stay in the store. `timeoutMs` replaces either limit.
   */
  close(options?: WaitOptions): Promise<void>;

  /** The features that the cluster reported at the start of the latest session. Stored, and empty until the first session. */
  readonly features: readonly Feature[];
  /** The client has stopped because the user is banned. {@link connection} has the server's explanation, with `why: "protocol"`. */
  readonly banned: boolean;
  /** Set once the client has stopped and dropped the user's conversations. A `connection` update reports it. An expired token does not set it. */
  readonly signedOut: SignOutReason | undefined;

  /** Counts the pending changes and the `sending` and `failed` messages that {@link signOut} would remove, including those of other tabs. */
  countUnsent(): Promise<number>;
  /**
   * Removes the user's token, conversations, outbox and push registration from this device, in all tabs, and closes the client. It works
   * offline. A revocation or a ban does the same by itself, and this call then resolves when that has finished.
   *
   * Without `discardUnsent`, it waits up to `timeoutMs` (3 s by default) for the outbox. If messages remain, it removes nothing and rejects
   * with an error whose `unsent` is their number.
   */
  signOut(options?: SignOutOptions): Promise<SignOutResult>;

  /** The failed messages of all conversations, including groups that the user has left. Each stays in the outbox until {@link discard}. */
  failed(): readonly (ClientMessage & { readonly conv: string; readonly mid: string })[];

  /** Uploads a file now, outside the outbox, to be attached with {@link SendOptions.files}. It retries temporary failures, and ends if the client stops. Requires the feature `files`. */
  upload(conv: string, data: Blob | Uint8Array | ArrayBuffer, options?: UploadOptions): Promise<UploadedFile>;
  /** Gives up a file from {@link upload} that no message is going to use, which frees its slot. The client tells the server when it can. */
  release(file: Pick<UploadedFile, "conv" | "id">): void;
  /** Returns a URL from which the file can be fetched until its `exp`. Requires the feature `files`. */
  download(conv: string, file: string): Promise<Download>;

  /** Fetches one page of matching messages. Requires the feature `search`. */
  search(query: SearchQuery): Promise<SearchPage>;
  /** Fetches all replies to a message, oldest first, up to 20,000. Requires the feature `search`. */
  thread(conv: string, cseq: number, options?: AbortOptions): Promise<Replies>;
  /** Fetches up to `limit` messages (50 by default, at most 100) from anywhere in a conversation, without adding them to {@link messages}. */
  history(conv: string, at: HistoryPosition, limit?: number): Promise<HistoryPage>;

  /** Registers this device with a push provider other than Web Push. `registerPush(undefined)` removes the registration. */
  registerDevice(registration: DeviceRegistration): Promise<void>;

  /** Fetches the profiles of these users, in the same order. No update reports a change. Requires the feature `profiles`. */
  profiles(users: readonly string[]): Promise<readonly Profile[]>;
  /** Reports a message to the application's backend. No other user learns of it. `comment` has up to 1,000 characters. Requires the feature `reports`. */
  report(conv: string, cseq: number, reason: ReportReason, options?: WriteOptions & { readonly comment?: string | undefined }): Promise<void>;

  /**
   * In the background, the client acknowledges no events, so the server sends this device its push notifications. It is connected only
   * while it has writes or requests to send. `openNativeClient` calls this by itself.
   */
  setBackground(on: boolean): void;
  /** Resolves when the connection is `live`. Rejects with the cause if the client stops, or after `timeoutMs` (30 s by default). */
  ready(options?: WaitOptions): Promise<void>;
  /**
   * Like {@link send}, but resolves when the server has stored the message. If the server refuses it permanently, the message is discarded
   * and the promise rejects with a {@link Refusal}. After `timeoutMs` (30 s by default) it rejects, and the message stays in the outbox.
   */
  sendAndWait(conv: string, body: Body, options?: WaitOptions & SendOptions): Promise<StoredMessage>;
  /**
   * Resolves when the server has answered every write that is in the outbox now. Rejects if the client stops, after `timeoutMs` (30 s by
   * default), or if a message has failed that no earlier `flush` reported.
   */
  flush(options?: WaitOptions): Promise<void>;
  /** Set while the server temporarily refuses messages to this conversation. They stay `sending`, and the client retries by itself. */
  sendDelay(conv: string): SendDelay | undefined;

  /**
   * The unread messages of all conversations that are not muted, including those that {@link conversations} has not loaded. A
   * `conversations` update reports each change, except that no update reports the end of a mute.
   */
  readonly unread: number;

  /** Pins or unpins a message for all members. In a group, only admins and the owner may. Requires the feature `pins`. */
  pin(conv: string, cseq: number, on: boolean, options?: WriteOptions): Promise<void>;
  /** Fetches {@link pinned}, which the client keeps current from then on. Requires the feature `pins`. */
  pins(conv: string): Promise<readonly number[]>;
  /** The `cseq` of each pinned message, ascending. Works offline, and is empty until {@link pins} is called or a `pin` event arrives. */
  pinned(conv: string): readonly number[];
  /** Fetches one message, such as an old pinned one, without adding it to {@link messages}. `undefined`: the user cannot see it. */
  loadMessage(conv: string, cseq: number): Promise<ClientMessage | undefined>;

  /** Renames a group. Only admins and the owner may. Requires the feature `rename`. */
  rename(conv: string, name: string, options?: WriteOptions): Promise<void>;
  /** This user's role in a group, as in {@link ClientConversation.role}. */
  role(conv: string): Member["role"] | undefined;

  /** The changes of members, name and timer beside the fetched messages, oldest first: see {@link loadConversation}. A `conversations` update reports each. */
  notices(conv: string): readonly GroupNotice[];

  /** Hides all messages up to this `cseq` for this user, on all their devices. Requires the feature `clear`. */
  clear(conv: string, upto: number, options?: WriteOptions): Promise<void>;

  /** Calls `listener` after each update is in place, in order. Returns a function that unsubscribes. */
  listen(listener: (update: Update) => void): () => void;
}
