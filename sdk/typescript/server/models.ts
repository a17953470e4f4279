/** The JSON objects of the server API. Times are Unix milliseconds. Later releases add fields. */

export type Kind = "direct" | "group";
export type Role = "owner" | "admin" | "member";
export type MemberOp = "add" | "remove" | "leave" | "role";

export interface Message {
  conv: string;
  cseq: number;
  from: string;
  ts: number;
  mid?: string;
  body?: unknown;
  rev?: number;
  deleted?: true;
  hidden?: true;
  system?: true;
  re?: number;
  reacts?: Record<string, string[]>;
  exp?: number;
  /** The replies that are not deleted or expired. Absent if 0, and in events and `last`. */
  replies?: number;
}

/** A change that followed the message `after`. `eseq` identifies it within its conversation. Later releases add kinds. */
export type Notice = { conv: string; after: number; eseq: number; ts: number } & (
  | { k: "member"; user: string; op: MemberOp; role?: Role; by: string }
  | { k: "rename"; name: string; by?: string }
  | { k: "timer"; ttl_ms: number; by: string }
);

export interface NewMessage {
  /** A member, unless it is a `system` message. */
  from: string;
  to: { user: string } | { conv: string };
  body: unknown;
  re?: number;
  system?: boolean;
  /** Up to 10 uploaded files. Recipients learn of them from the body, by convention `files: [{ id, name }]`. */
  files?: readonly string[];
}

export interface NewFile {
  from: string;
  to: NewMessage["to"];
  name: string;
  size: number;
}

/** For a file on disk, `fs.openAsBlob` makes a `Blob` that is read as it is sent. */
export type FileContent = Uint8Array | Blob | AsyncIterable<Uint8Array>;

export interface FileUpload extends Omit<NewFile, "size"> {
  content: FileContent;
  size?: number;
}

export interface Reservation {
  conv: string;
  file: string;
  /** A signed path and query, valid on the API port and the client port until `exp`. */
  url: string;
  exp: number;
}

export interface Uploaded {
  file: string;
  size: number;
  /** Detected from the content. */
  type: string;
  /** In hexadecimal. */
  sha256: string;
}

export interface Attachment extends Uploaded {
  conv: string;
  name: string;
}

export interface FileLink {
  file: string;
  name: string;
  size: number;
  type: string;
  url: string;
  exp: number;
}

/** At least one is required. */
export interface SearchFilters {
  /** Up to 8 terms, each of which must occur in the text. */
  q?: string;
  from?: string;
  mentions?: string;
}

export interface ConversationFilters extends SearchFilters {
  /** The `cseq` of a thread's first message. */
  re?: number;
}

export interface SearchPage {
  msgs: Message[];
  next: string | null;
}

export interface Sent {
  conv: string;
  cseq: number;
  ts: number;
  mid: string;
  dup?: true;
}

/** At most one position; the default is the newest page. `since` is an `eseq`, and the others are a `cseq`. */
export interface MessageQuery {
  before?: number;
  after?: number;
  around?: number;
  since?: number;
  limit?: number;
}

export interface MessagePage {
  conv: string;
  msgs: Message[];
  more: boolean;
  eseq?: number;
  notices?: Notice[];
}

export interface NewGroup {
  name: string;
  users: readonly string[];
  owner?: string;
  /** Your own name for the group: the same key and arguments return the same group. */
  key?: string;
  data?: unknown;
  history?: "join" | "all";
  /** Up to 16, of 1 to 64 bytes. Members can see them, and the key. */
  tags?: readonly string[];
}

export interface Conversation {
  conv: string;
  kind: Kind;
  head: number;
  eseq: number;
  frozen: boolean;
  silenced: string[];
  name?: string;
  key?: string;
  data?: unknown;
  members?: number;
  users?: string[];
  ttl_ms?: number;
  tags?: string[];
}

/** A conversation as one user sees it. */
export interface UserConversation {
  conv: string;
  kind: Kind;
  head: number;
  read: number;
  unread: number;
  last: Message[];
  with?: string;
  name?: string;
  data?: unknown;
  members?: number;
  peer?: { read: number; dlvd: number };
  blocked?: true;
  mute_until?: number;
  archived?: true;
  ttl_ms?: number;
  /** The unread messages that mention the user. */
  mentions?: number;
  marked?: true;
  notify?: "mentions" | "none";
  role?: Role;
  frozen?: true;
  silenced?: true;
  key?: string;
  tags?: string[];
  eseq?: number;
}

export interface TagFilter {
  tag?: string;
}

export interface ListFilters extends TagFilter {
  /** `true` selects the conversations that have unread messages or are marked unread. `false` selects all. */
  unread?: boolean;
  archived?: boolean;
  kind?: Kind;
}

export interface ConversationPage {
  convs: UserConversation[];
  next: string | null;
  /** The total of all matching conversations that are not muted. */
  unread?: number;
}

export interface Receipt {
  user: string;
  read: number;
  dlvd: number;
}

export interface Member {
  user: string;
  role: Role;
}

export interface PageQuery {
  cursor?: string | undefined;
  limit?: number;
}

export interface ProfileFields {
  name?: string;
  /** An https URL. */
  avatar?: string;
  data?: unknown;
}

export interface Profile extends ProfileFields {
  user: string;
  rev: number;
}

export interface Erasure {
  state: "none" | "running" | "done";
}

interface EventOf<Type extends string, Data> {
  specversion: "1.0";
  /** An event can arrive more than once, so deduplicate by this. */
  id: string;
  source: string;
  type: `dev.chatcells.${Type}`;
  subject: string;
  data: { conv: string; kind: Kind; eseq: number; users?: string[] } & Data;
}

/** A CloudEvent. Later releases add types: ignore those that you do not know. */
export type ChatEvent =
  | EventOf<"message.created" | "message.updated", { msg: Message }>
  | EventOf<"message.reported", { cseq: number; by: string; reason: "spam" | "abuse" | "other" }>
  | EventOf<"reaction.changed", { cseq: number; user: string; key: string; on: boolean }>
  | EventOf<"pin.changed", { cseq: number; on: boolean; by?: string }>
  | EventOf<"group.created", { name: string; users: string[]; key?: string }>
  | EventOf<"group.updated", { name: string; data?: unknown }>
  | EventOf<"member.changed", { user: string; op: MemberOp; role?: Role; by: string; ts: number }>
  | EventOf<"timer.changed", { ttl_ms: number; by: string; ts: number }>
  | EventOf<"group.deleted" | "conversation.trimmed" | `future:${string}`, unknown>;

export interface Subscription {
  name: string;
  active: boolean;
  pending: number;
  error?: string;
}

export interface PullRequest {
  limit?: number;
  wait_ms?: number;
  lease_ms?: number;
}

export interface ImportMessage {
  from: string;
  ts: number;
  body: unknown;
  re?: number;
  reacts?: Record<string, readonly string[]>;
  files?: readonly string[];
}

/** 1 to 256 messages, numbered from `after` + 1, for a group or for the direct conversation of two users. */
export type ImportBatch = ({ conv: string } | { users: readonly [string, string] }) & { after: number; msgs: readonly ImportMessage[] };

/** A command that awaits the before-send hook. */
export type HookRequest =
  | { type: "send" | "edit"; conv: string; kind: Kind; users?: string[]; from: string; mid: string; cseq?: number; re?: number; files?: string[]; body: unknown }
  | { type: "mk" | "add"; conv?: string; from: string; mid: string; name?: string; users: string[] };

/** The before-send hook's response. `replace` applies only to `send` and `edit`. */
export type Verdict = { action: "allow" } | { action: "replace"; body: unknown } | { action: "reject"; reason?: string };

export interface CallOptions {
  /** Ends the call and its retries. */
  signal?: AbortSignal | undefined;
}

export interface WriteOptions extends CallOptions {
  /** 1 to 255 visible ASCII characters, random by default. Pass your own to make a repeat from another process harmless too. */
  idempotencyKey?: string | undefined;
}
