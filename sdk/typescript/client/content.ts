/** The types of files, search results and group notices. `types.ts` exports them. */
import type { ClientMessage, Member } from "./types.ts";

export interface SendOptions {
  /** The `cseq` of the message that this one replies to. */
  readonly re?: number;
  /**
   * The IDs of at most 10 files that this user has uploaded to this conversation in the last 24 hours. This only binds them to the message:
   * recipients learn the IDs from the body, by convention `{ files: [{ id, name }] }`.
   */
  readonly files?: readonly string[];
  /** Any ID that ties messages in the outbox together: if one fails, so do those behind it. It is not sent. */
  readonly album?: string | undefined;
}

export interface AbortOptions {
  /** Aborting it rejects the call with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

export interface UploadProgress {
  /** Bytes. It returns to 0 when the client retries. */
  readonly sent: number;
  readonly total: number;
}

export interface UploadOptions extends AbortOptions {
  /** The default is the name of a `File`, or `file`. Slashes and control characters become `_`, and the name is cut to 255 bytes. */
  readonly name?: string | undefined;
  readonly onProgress?: ((progress: UploadProgress) => void) | undefined;
}

export interface FileInfo {
  readonly id: string;
  readonly name: string;
  /** Bytes. */
  readonly size: number;
  /** Detected by the server: the media type of a common image, video or audio format, otherwise `application/octet-stream`. */
  readonly type: string;
}

export interface UploadedFile extends FileInfo {
  /** The server's ID of the conversation. */
  readonly conv: string;
  /** In hexadecimal. */
  readonly sha256: string;
}

export interface Download extends FileInfo {
  /** An absolute URL that needs no credentials. Anyone who has it can read the file until `exp`. */
  readonly url: string;
  /** Unix milliseconds, by this device's clock. */
  readonly exp: number;
}

/** An entry of a body's `files`. The sender chose every field, so treat them as untrusted. */
export interface FileReference {
  readonly id: string;
  readonly name: string;
  readonly [field: string]: unknown;
}

/** At least one of `q`, `from`, `mentions` and `re` is required. A message must match all that are given. */
export interface SearchQuery extends AbortOptions {
  /** By default, all of the user's conversations are searched. */
  readonly conv?: string | undefined;
  /** Up to 8 terms separated by white space, 256 bytes in all. Each must occur in the message's text, ignoring case. */
  readonly q?: string | undefined;
  readonly from?: string | undefined;
  /** A user whom the message mentions. */
  readonly mentions?: string | undefined;
  /** The `cseq` that the message replies to. Requires `conv`. */
  readonly re?: number | undefined;
  /** The `next` of the previous page of the same query. */
  readonly cursor?: string | undefined;
  /** 1 to 100; 50 by default. */
  readonly limit?: number | undefined;
}

/** A message that was fetched apart from its conversation's list. Later changes do not update it. */
export interface FoundMessage extends ClientMessage {
  readonly conv: string;
  readonly cseq: number;
}

export interface SearchPage {
  /** Newest first within each conversation. Empty only if `next` is null. */
  readonly messages: readonly FoundMessage[];
  /** The `cursor` of the next page, or null on the last. */
  readonly next: string | null;
  /** This page has skipped old history that cannot be read, so matches may be missing. Other pages of the query need not have the flag. */
  readonly incomplete?: true;
}

/** A thread's replies, oldest first. With `incomplete`, some may be missing, because old history cannot be read. */
export type Replies = readonly FoundMessage[] & { readonly incomplete?: true };

/** `before` and `after` exclude the given `cseq`, and `around` includes it. */
export type HistoryPosition = { readonly around: number } | { readonly before: number } | { readonly after: number };

export interface HistoryPage {
  /** Ascending. */
  readonly messages: readonly FoundMessage[];
  /** Further messages exist in the requested direction; with `around`, in either. A page can be short and still have it. */
  readonly more: boolean;
}

/** A change of a group's members or name, or of any conversation's timer. Later releases add kinds. */
export type GroupNotice = {
  /** The `cseq` of the message that it follows. */
  readonly after: number;
  readonly ts: number;
  readonly by?: string;
  /** Identifies it within its conversation. It is absent until a page of history has included the notice. */
  readonly eseq?: number;
} & (
  | { readonly kind: "member"; readonly user: string; readonly op: "add" | "remove" | "leave" | "role"; readonly role?: Member["role"] }
  | { readonly kind: "renamed"; readonly name: string }
  | { readonly kind: "timer"; readonly ms: number }
);

export interface PushOptions {
  /** One of the cluster's named apps. Without it, the cluster's top-level providers apply. */
  readonly app?: string | undefined;
  /** Whether notifications contain the message's text. It is the default only for Web Push, whose provider cannot read it. */
  readonly text?: boolean;
  /** Quiet hours, as minutes of the day in `tz`. */
  readonly quiet?: { readonly from: number; readonly to: number };
  /** An IANA time zone such as `Europe/Berlin`. The default is UTC. */
  readonly tz?: string | undefined;
}

/** A native app's registration for push notifications. */
export interface DeviceRegistration extends PushOptions {
  /** It must be configured on the cluster. */
  readonly provider: "fcm" | "apns" | "sns" | "azure" | "onesignal" | "webhook" | (string & Record<never, never>);
  /** How the provider identifies this device. */
  readonly token: string;
}
