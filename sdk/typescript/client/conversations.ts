/** The types of a conversation's summary and of filtered lists. `types.ts` exports them. */
import type { ClientMessage, Member } from "./types.ts";

export interface ClientConversation {
  /** The server's id. A direct conversation that nobody has written to yet has `user:NAME`, which every call takes, too. */
  readonly id: string;
  readonly kind: "direct" | "group";
  /** The other user of a direct conversation without a key; oneself in a chat with oneself. */
  readonly with?: string | undefined;
  /** The other user of a direct conversation with a {@link key}. Address it by its `id`, because `user:NAME` names the one without a key. */
  readonly other?: string | undefined;
  /** Of a group. */
  readonly name?: string | undefined;
  /** Of a group: how many belong to it. */
  readonly members?: number | undefined;
  /** Any JSON that the application's backend attached. */
  readonly data?: unknown;
  /** The key with which the backend created it. */
  readonly key?: string | undefined;
  /** The backend sets them. */
  readonly tags?: readonly string[] | undefined;
  /** Absent while every rule has its default. */
  readonly rules?: ConversationRules | undefined;
  /** The newest message's `cseq`. */
  readonly head: number;
  /** Read up to here by this user. */
  readonly read: number;
  /** In a group of more than 256 members, a count above 99 can be too low. */
  readonly unread: number;
  /** The unread messages that mention this user, also while muted. Absent if there are none. */
  readonly mentions?: number | undefined;
  /** This user has marked it unread. */
  readonly marked?: boolean | undefined;
  /** This user's role in a group. */
  readonly role?: Member["role"] | undefined;
  /** No member can send, edit or react. */
  readonly frozen?: boolean | undefined;
  /** This user cannot send, edit or react. */
  readonly silenced?: boolean | undefined;
  /** Absent for `all`. */
  readonly notify?: NotifyLevel | undefined;
  /** New messages end by themselves after `ms`; 0: they stay. `by` and `ts` say who chose that and when, as far as this device knows. */
  readonly timer?: Timer | undefined;
  /** The changes of `timer` among the conversation's notices, the oldest first. */
  readonly timers?: readonly Timer[] | undefined;
  /** This user wants to hear nothing of the one in `with` or `other`. */
  readonly blocked?: boolean | undefined;
  /** This user wants no notifications until then: Unix milliseconds. */
  readonly mutedUntil?: number | undefined;
  /** This user has put it away. */
  readonly archived?: boolean | undefined;
  /** The newest message, those in the outbox included. */
  readonly last?: ClientMessage;
}

/** What the backend allows the members. The defaults come first. A direct conversation has only `slow_ms` and the rules after it. */
export interface ConversationRules {
  /** Who may send. Everyone may react. */
  readonly send: "member" | "admin";
  /** Who may add members. */
  readonly add: "admin" | "member" | "nobody";
  /** Whether members may leave. They may by default. */
  readonly leave: boolean;
  /** Who may list members and receipts. */
  readonly members: "member" | "admin";
  /** Whether a member sees the messages from before joining. */
  readonly history: "join" | "all";
  /** Any user may join an `open` group, and view it if `history` is `all`. */
  readonly join: "invited" | "open";
  /** The least time between two messages of a user with the role `member`, in milliseconds. 0 by default. */
  readonly slow_ms: number;
  /** Whether members may edit, delete for all, and set the timer. They may by default. */
  readonly edit?: boolean;
  readonly delete?: boolean;
  readonly timer?: boolean;
  /** The conversation's retention in days. 0, the default, is the cluster's. */
  readonly keep_days?: number;
}

export interface Timer {
  readonly ms: number;
  readonly by?: string;
  readonly ts?: number;
}

/** Which messages cause a push notification. A mute applies on top, and lets mentions in a group through. */
export type NotifyLevel = "all" | "mentions" | "none";

/** A conversation must match all filters that are given. */
export interface ConversationQuery {
  readonly tag?: string | undefined;
  /** `true`: it has unread messages, or is marked. */
  readonly unread?: boolean | undefined;
  readonly archived?: boolean | undefined;
  readonly kind?: ClientConversation["kind"] | undefined;
  /** The `next` of the previous page of the same query. */
  readonly cursor?: string | undefined;
  /** 1 to 100; 20 by default. */
  readonly limit?: number | undefined;
}

export interface FoundConversations {
  /** Newest activity first. */
  readonly conversations: readonly ClientConversation[];
  /** The `cursor` of the next page, or null on the last. */
  readonly next: string | null;
  /** The unread messages of all matches that are not muted. */
  readonly unread: number;
}
