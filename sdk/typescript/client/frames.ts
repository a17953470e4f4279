/** The frames of the protocol, version 1, as a client sees them (`docs/reference/protocol.md`). */
import type { ConversationRules, Member, NotifyLevel } from "./types.ts";

export interface WireMessage {
  readonly conv: string;
  readonly cseq: number;
  readonly from: string;
  readonly mid?: string | null;
  readonly ts: number;
  readonly body?: unknown;
  readonly rev?: number | null;
  readonly deleted?: boolean | null;
  /** Deleted for this user alone. */
  readonly hidden?: boolean | null;
  /** When it ends by itself. */
  readonly exp?: number | null;
  readonly re?: number | null;
  readonly reacts?: Record<string, string[]> | null;
  /** The totals, once `reacts` is incomplete. */
  readonly counts?: Record<string, number> | null;
  readonly system?: boolean | null;
  readonly lost?: boolean | null;
  readonly streaming?: boolean | null;
  readonly streamed?: boolean | null;
  readonly meta?: unknown;
  /** Only in pages and search results. */
  readonly replies?: number | null;
}

export interface WireProfile {
  readonly user: string;
  readonly rev: number;
  readonly name?: string | null;
  readonly avatar?: string | null;
  readonly data?: unknown;
}

export interface WireConversation {
  readonly conv: string;
  readonly kind: "direct" | "group";
  readonly with?: string | null;
  /** Replaces `with` in a direct conversation that has a key. */
  readonly other?: string | null;
  readonly name?: string | null;
  readonly members?: number | null;
  readonly head: number;
  readonly read: number;
  readonly unread?: number | null;
  /** How far the other user of a direct conversation has got. */
  readonly peer?: { readonly read: number; readonly dlvd: number } | null;
  readonly last?: readonly WireMessage[] | null;
  readonly ttl_ms?: number | null;
  readonly blocked?: boolean | null;
  readonly mute_until?: number | null;
  readonly archived?: boolean | null;
  readonly data?: unknown;
  readonly mentions?: number | null;
  readonly marked?: boolean | null;
  readonly role?: Member["role"] | null;
  readonly frozen?: boolean | null;
  readonly silenced?: boolean | null;
  readonly key?: string | null;
  readonly tags?: readonly string[] | null;
  readonly rules?: ConversationRules | null;
  readonly notify?: NotifyLevel | null;
  /** Where messages come as `head`: the event up to which the mailbox is current. */
  readonly eseq?: number | null;
}

/** An event that is part of a conversation's history. */
export type Change = { readonly conv: string; readonly by?: string | null } & (
  | { readonly k: "member"; readonly user: string; readonly op: string; readonly role?: string | null; readonly ts?: number }
  | { readonly k: "timer"; readonly ttl_ms: number; readonly by: string; readonly ts: number }
  | { readonly k: "rename"; readonly name: string; readonly ts: number }
);

/** It follows the message `after`. */
export type WireNotice = Change & { readonly after: number; readonly eseq?: number };

/** `u` is its number in the mailbox; it stands for the `n` numbers that end there. */
export type Event = { readonly u: number; readonly n?: number | null } & (
  | ({ readonly k: "msg" } & WireMessage)
  | ({ readonly k: "conv" | "state" } & WireConversation)
  | { readonly k: "read" | "dlvd"; readonly conv: string; readonly user: string; readonly upto: number }
  | Change
  | Head
  | ({ readonly k: "set" } & Pick<WireConversation, "conv" | "mute_until" | "archived" | "marked" | "notify">)
  | { readonly k: "block"; readonly user: string; readonly on: boolean }
  | { readonly k: "show"; readonly presence: string }
  | { readonly k: "pin"; readonly conv: string; readonly cseq: number; readonly on: boolean }
  | { readonly k: "clear"; readonly conv: string; readonly upto: number }
  | Amendment
);

/** A large group has messages up to `cseq` and events up to `eseq`. */
export interface Head {
  readonly k: "head";
  readonly conv: string;
  readonly cseq: number;
  readonly eseq: number;
  /** After the command `inline`, an event can have both: all events after `since` are the new messages `msgs`. */
  readonly since?: number | null;
  readonly msgs?: readonly WireMessage[] | null;
}

/** A message was changed after it was sent. */
export type Amendment =
  | { readonly k: "edit"; readonly conv: string; readonly cseq: number; readonly rev: number; readonly body: unknown }
  | { readonly k: "del"; readonly conv: string; readonly cseq: number; readonly rev: number }
  | { readonly k: "hide"; readonly conv: string; readonly cseq: number }
  | { readonly k: "meta"; readonly conv: string; readonly cseq: number; readonly meta?: unknown }
  | { readonly k: "react"; readonly conv: string; readonly cseq: number; readonly user: string; readonly key: string; readonly on: boolean };

export interface Welcome {
  readonly t: "welcome";
  readonly user: string;
  readonly rt: string;
  readonly ep: string;
  readonly resumed: boolean;
  readonly why?: string | null;
  readonly hb_ms: number;
  /** The server's time. */
  readonly now?: number;
  /** The key for push subscriptions of browsers. */
  readonly vapid?: string | null;
  /** The same for each named app. */
  readonly vapids?: Readonly<Record<string, string>> | null;
  /** Absent from the substitute that the client makes for a poll that resumes. */
  readonly features?: readonly string[] | null;
  readonly limits?: { readonly inflight?: number };
}

export interface ConversationPage {
  readonly convs: readonly WireConversation[];
  readonly next: string | null;
  /** The total over all conversations that are not muted. */
  readonly unread: number;
}

export interface Snapshot extends ConversationPage {
  readonly t: "snap";
  readonly at: number;
  /** Who sees when this user is online; absent: everybody. */
  readonly show?: string | null;
}

export interface Failure {
  readonly t: "err";
  readonly id?: number | null;
  readonly code: number;
  readonly name: string;
  readonly temp: boolean;
  readonly retry_ms?: number | null;
  readonly msg?: string | null;
}

export interface Page {
  readonly t: "page";
  readonly id: number;
  readonly msgs: readonly WireMessage[];
  readonly more?: boolean;
  readonly more_before?: boolean;
  readonly more_after?: boolean;
  readonly eseq?: number;
  readonly notices?: readonly WireNotice[] | null;
}

export interface Presence {
  readonly user: string;
  readonly on: boolean;
  readonly seen?: number | null;
}

/** What answers a command, each with its `id`. */
export type Answer =
  | { readonly t: "ok"; readonly id: number; readonly conv?: string; readonly cseq?: number; readonly ts?: number }
  | Page
  | ({ readonly t: "convs"; readonly id: number } & ConversationPage)
  | { readonly t: "members"; readonly id: number; readonly members: readonly { user: string; role: string }[]; readonly next: string | null }
  | { readonly t: "blocks"; readonly id: number; readonly users: readonly string[]; readonly next?: string | null }
  | { readonly t: "pins"; readonly id: number; readonly conv: string; readonly pins: readonly number[] }
  | { readonly t: "profiles"; readonly id: number; readonly profiles: readonly WireProfile[] }
  | { readonly t: "upload"; readonly id: number; readonly conv: string; readonly file: string; readonly url: string }
  | { readonly t: "file"; readonly id: number; readonly name: string; readonly size: number; readonly type: string; readonly url: string; readonly exp: number }
  | { readonly t: "found"; readonly id: number; readonly msgs: readonly WireMessage[]; readonly next?: string | null; readonly incomplete?: boolean | null }
  | { readonly t: "pong"; readonly id: number }
  | { readonly t: "pres"; readonly id?: number | null; readonly users: readonly Presence[] };

export type Answered<T extends Answer["t"]> = Extract<Answer, { t: T }>;

/** A piece of a streamed message's text, after `at` bytes of UTF-8. */
export interface Delta {
  readonly t: "delta";
  readonly conv: string;
  readonly cseq: number;
  readonly at: number;
  readonly text: string;
}

/** The messages of a viewed room that the events after `since` and up to `eseq` have added or changed. */
export interface Viewed {
  readonly t: "viewed";
  readonly conv: string;
  readonly since: number;
  readonly eseq: number;
  readonly msgs: readonly WireMessage[];
}

/** The frames that are in no mailbox, and that `transient.ts` handles. */
export type Transient =
  | { readonly t: "typing"; readonly conv: string; readonly from: string }
  | Answered<"pres">
  | Delta
  | Viewed
  | { readonly t: "unviewed"; readonly conv: string }
  | { readonly t: "signal"; readonly conv: string; readonly from: string; readonly data?: unknown };

export type ServerFrame =
  | Transient
  | Welcome
  | Snapshot
  | Failure
  | Answer
  | ({ readonly t: "ev" } & Event)
  | { readonly t: "live"; readonly u: number }
  | { readonly t: "goaway"; readonly after_ms: number; readonly url?: string | null }
  /** The server is there, and nothing else. */
  | { readonly t?: undefined };

/** Fields without which a frame, or an event of a kind, would do harm. No kind has the name of a frame. */
const NEEDED: Record<string, string> = {
  welcome: "user rt ep hb_ms",
  snap: "at convs",
  ev: "u k",
  live: "u",
  ok: "id",
  page: "msgs",
  convs: "convs",
  members: "members",
  blocks: "id users",
  pins: "id conv pins",
  profiles: "id profiles",
  upload: "id conv file url",
  file: "id name size type url exp",
  found: "id msgs",
  pres: "users",
  err: "code name",
  goaway: "after_ms",
  typing: "conv from",
  signal: "conv from",
  delta: "conv cseq at text",
  viewed: "conv since eseq msgs",
  unviewed: "conv",
  msg: "conv cseq from ts",
  conv: "conv kind head read",
  state: "conv kind head read",
  read: "conv user upto",
  dlvd: "conv user upto",
  member: "conv user op",
  head: "conv cseq eseq",
  edit: "conv cseq rev",
  del: "conv cseq rev",
  react: "conv cseq user key",
  meta: "conv cseq",
  timer: "conv ttl_ms",
  block: "user",
  show: "presence",
  pin: "conv cseq on",
  rename: "conv name ts",
  clear: "conv upto",
};

/** Reads one line. Throws where the server breaks the protocol; frames and events of later versions pass. */
export function parse(line: string): ServerFrame {
  const frame = JSON.parse(line);
  if (typeof frame !== "object" || !frame || Array.isArray(frame)) throw new TypeError("not an object");
  const needed = `${NEEDED[frame.t] ?? ""} ${NEEDED[frame.k] ?? ""}`;
  for (const name of needed.split(" ")) {
    const value = frame[name];
    // No number is negative; a text may look like one.
    if (name && (value == null || (typeof value === "number" && value < 0))) throw new TypeError(`${frame.t} without ${name}`);
  }
  // These lists are stored, so a malformed one would outlast the connection.
  if (frame.t === "pins" && !isListOf(frame.pins, "number")) throw new TypeError("pins is not a list of numbers");
  if (frame.t === "blocks" && !isListOf(frame.users, "string")) throw new TypeError("users is not a list of strings");
  if (frame.t === "welcome" && !isListOf(frame.features ?? [], "string")) throw new TypeError("features is not a list of strings");
  return frame;
}

function isListOf(value: unknown, type: "number" | "string"): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === type);
}
