/** The JSON objects of the server API. Times are Unix milliseconds. Later releases add fields. */

export type Kind = "direct" | "group";
export type Role = "owner" | "admin" | "member";
export type MemberOp = "add" | "remove" | "leave" | "role";
export type ReportReason = "spam" | "abuse" | "other";
export type ReportState = "open" | "resolved";

/** What clients may do. The first value of each is its default. A direct conversation has only the last five. */
export interface Rules {
  send: "member" | "admin";
  add: "admin" | "member" | "nobody";
  leave: boolean;
  /** Who may list members and receipts. */
  members: "member" | "admin";
  history: "join" | "all";
  join: "invited" | "open";
  /** The least time between two messages of a `member`, up to an hour. */
  slow_ms: number;
  edit: boolean;
  delete: boolean;
  timer: boolean;
  /** The conversation's retention: 40 to 36,500 days, or 0 for the cluster's. */
  keep_days: number;
}

/** `false` suppresses a message's notification. Overrides reach devices that asked for text: 128 characters of `title`, 1,024 bytes of the others. */
export type Push = false | { title?: string; body?: string; data?: unknown };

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
  /** A placeholder for a message that the server has lost. It is `deleted` and `system`, `from` is no user, and `ts` is approximate. */
  lost?: true;
  system?: true;
  re?: number;
  reacts?: Record<string, string[]>;
  exp?: number;
  /** The replies that are not deleted or expired. Absent if 0, and in events and `last`. */
  replies?: number;
  /** The body is a placeholder, whose `text` arrives in deltas. */
  streaming?: true;
  /** This revision is the final body of a stream. */
  streamed?: true;
  meta?: unknown;
  /** The total of each key, beyond 256 reactions. `reacts` then has the first 256. */
  counts?: Record<string, number>;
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
  push?: Push;
  /** Stores a placeholder for `sendDelta`, as `openStream` does. */
  stream?: boolean;
}

export interface NewStream extends Omit<NewMessage, "body" | "stream"> {
  /** The placeholder, whose `text` the stream replaces. */
  body?: Record<string, unknown>;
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
  /** This page has skipped old history that cannot be read, so matches may be missing. */
  incomplete?: true;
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

/** What the backend attaches to a conversation of either kind. Members can see all of it, and the key. */
export interface ConversationFields {
  data?: unknown;
  /** Up to 16, of 1 to 64 bytes. */
  tags?: readonly string[];
  /** The rules that you omit keep their values. */
  rules?: Partial<Rules>;
}

export interface NewDirect extends ConversationFields {
  /** Each key gives the two users a separate conversation, which you address by its `conv`. */
  key?: string;
}

export interface NewGroup extends ConversationFields {
  name: string;
  users: readonly string[];
  owner?: string;
  /** Your own name for the group: the same key and arguments return the same group. */
  key?: string;
  history?: "join" | "all";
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
  /** Absent while all of them have their defaults. */
  rules?: Rules;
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
  /** In place of `with`, in a direct conversation with a `key`. */
  other?: string;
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
  rules?: Rules;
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

export interface NewProfile extends ProfileFields {
  user: string;
}

export interface Profile extends NewProfile {
  rev: number;
}

export interface Erasure {
  state: "none" | "running" | "done";
}

export interface Ban {
  user: string;
  until?: number;
}

export interface Report {
  id: string;
  conv: string;
  cseq: number;
  by: string;
  reason: ReportReason;
  comment?: string;
  ts: number;
  state: ReportState;
  note?: string;
  /** The message as it was when it was reported. */
  msg: Message;
  files?: { file: string; name: string; size: number; type: string }[];
}

export interface ReportFilter {
  /** The default is `open`. */
  state?: ReportState;
}

export interface Cell {
  cell: string;
  /** Absent if the cell's leader did not answer. `share` is its part of the key space, and `rate` its mailbox entries per second. */
  load?: { share: number; sessions: number; rate: number; used_bytes?: number; total_bytes?: number };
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
  | EventOf<"message.reported", { cseq: number; by: string; reason: ReportReason; report?: string }>
  | EventOf<"reaction.changed", { cseq: number; user: string; key: string; on: boolean }>
  | EventOf<"pin.changed", { cseq: number; on: boolean; by?: string }>
  | EventOf<"group.created", { name: string; users: string[]; key?: string }>
  | EventOf<"group.updated", { name: string; data?: unknown }>
  | EventOf<"conversation.updated", { key?: string; name?: string; data?: unknown; tags: string[]; rules: Rules }>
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

export interface HookConversation {
  key: string | null;
  tags: string[];
  data: unknown;
}

type HookCall<Type extends string, Fields = unknown> = { type: Type; conv: string; conversation: HookConversation; from: string } & Fields;

/** A command that awaits the before-send hook. */
export type HookRequest =
  | HookCall<"send" | "edit", { kind: Kind; users?: string[]; mid: string; cseq?: number; re?: number; files?: string[]; body: unknown }>
  | { type: "mk" | "add"; conv?: string; conversation?: HookConversation; from: string; mid: string; name?: string; users: string[] }
  | HookCall<"react", { mid?: string; cseq: number; key: string }>
  | HookCall<"rename", { mid: string; name: string }>
  | HookCall<"upload", { mid: string; name: string; size: number }>
  | HookCall<"signal", { data: unknown; ts: number }>
  | HookCall<"join", { mid?: string }>;

/** The before-send hook's response. `replace` applies only to `send` and `edit`, and `push` only to `send`. */
export type Verdict = { action: "allow"; push?: Push } | { action: "replace"; body: unknown; push?: Push } | { action: "reject"; reason?: string };

export interface CallOptions {
  /** Ends the call and its retries. */
  signal?: AbortSignal | undefined;
}

export interface SearchOptions extends CallOptions {
  /** Called for each page that is `incomplete`, before its messages are yielded. */
  onIncomplete?: (() => void) | undefined;
}

export interface WriteOptions extends CallOptions {
  /** 1 to 255 visible ASCII characters, random by default. Pass your own to make a repeat from another process harmless too. */
  idempotencyKey?: string | undefined;
}
