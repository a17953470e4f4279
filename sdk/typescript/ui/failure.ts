/** Describes a failure in a user's words: the action, the cause and the limit. It never passes on a text that was written for developers. */
import type { Refusal } from "../client/types.ts";
import { type Attachment, fileSize, isImage, mediaKind } from "./body.ts";
import type { DraftFile } from "./draft-files.ts";
import { english, phrase, type Translate, UserError } from "./translate.ts";

/** Messages of the server and the client, with their translations. A failed message keeps only this text of its refusal. */
const CAUSES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^the change of the timer failed/, phrase("The timer could not be changed first.")],
  [/^the removal of a member failed/, phrase("The member could not be removed first.")],
  [/^the message was lost in a restore|^history was restored/, phrase("The server lost it when it was restored from a backup.")],
  // A sender must not learn of a block.
  [/^not sent$|has blocked you$/, ""],
  [/^limit reached: pinned messages/, phrase("A chat can have at most 50 pinned messages. Unpin one first.")],
  [/^limit reached: reactions per user/, phrase("You can add at most 32 reactions to one message.")],
  [/^limit reached: reactions per message/, phrase("A message can have at most 256 reactions.")],
  [/^limit reached: members per group/, phrase("A group can have at most 10,000 members.")],
  [/^limit reached: unattached files/, phrase("You can have at most 32 unsent files in one chat.")],
  [/^limit reached: hidden messages/, phrase("You can delete messages for yourself in at most 2,000 places of one chat.")],
  [/^limit reached/, phrase("A limit has been reached.")],
  [/^body exceeds 65536 bytes/, phrase("The text is too long; the limit is 64 KB.")],
  [/^`users` .*\b256\b/, phrase("You can add at most 256 people at a time.")],
  [/^`name` /, phrase("Choose a shorter name, without line breaks.")],
  [/^`q` /, phrase("Search for fewer words, or shorter ones.")],
  [/^the outbox is full/, phrase("Too many messages are waiting to be sent.")],
  [/^the conversation is frozen/, phrase("This chat is frozen.")],
  [/^no such conversation/, phrase("You are no longer in this chat.")],
  [/^no such message/, phrase("The message is no longer there.")],
  [/^your role in the group/, phrase("Your role in this group does not allow it.")],
  [/^the room was closed, or/, phrase("This room is no longer open to you.")],
  [/^the device is offline/, phrase("You are offline.")],
  [/^failed to read the file/, phrase("The file could not be read. Attach it again.")],
  [/^(request timed out|failed to upload the file|Failed to fetch)/, phrase("The server did not answer. Check your connection and try again.")],
  [/^the (client has stopped|chat was closed)/, phrase("The chat is disconnected. Reload the page.")],
];

/** Names in backticks, `camelCase` or `snake_case`, status codes, and the words of the protocol. */
const TECHNICAL = /[`{}]|\b[a-z]+[A-Z_]\w|\b(failed to|bytes|HTTP|JSON|mid|cseq|cell|replica|feature level|undefined)\b/;
const OVERSIZE = /^size is (\d+), but files\.sizeMax is (\d+)/;

/** `action` completes "Could not …". */
export function describeFailure(action: string, error: unknown, t: Translate = english): string {
  return `${t("Could not {action}.", { action })} ${causeOf(error, t)}`.trim();
}

/** One or two sentences, or nothing if the user must not know the cause. */
export function causeOf(error: unknown, t: Translate = english): string {
  if (error instanceof UserError) return t(error.text, error.values);
  const { code, reason, temporary, message = "" } = (error ?? {}) as Partial<Refusal>;
  if (reason === "blocked") return "";
  // The application's backend wrote this text for its users.
  if (reason === "rejected") return message === reason ? t("The application refused it.") : sentence(message);
  const known = knownCause(message, [], t);
  if (known !== undefined) return known;
  if (reason === "unknown_command") return t("This server does not support it.");
  if (code === 429) return t("You have reached a rate limit. Try again later.");
  if (temporary) return t("The server is unavailable at the moment. Try again later.");
  if (code === 404) return t("It no longer exists, or you do not have access to it.");
  if (code === 403) return isPlain(message) ? sentence(message) : t("You are not allowed to do this.");
  return t("Something went wrong.");
}

/** What stands below a message that has failed with this `error`. */
export function describeUnsent(error = "", files: readonly Attachment[] = [], t: Translate = english): string {
  const cause = knownCause(error, files, t) ?? (isPlain(error) ? error : "");
  return cause === "" ? t("Not sent") : t("Not sent: {cause}", { cause });
}

/** What stands beside a draft's file that has an `error`. */
export function describeFileFailure({ name, file, error }: DraftFile, t: Translate = english): string {
  const { message = "" } = error as Partial<Error>;
  const size = OVERSIZE.exec(message)?.[1];
  return size === undefined ? describeFailure(t("upload the file"), error, t) : describeUnsent(message, [{ id: "", name, type: file?.type, size: Number(size) }], t);
}

/** Whether a text of the server can be shown to a user as it is. */
export function isPlain(message: string): boolean {
  return message !== "" && !TECHNICAL.test(message);
}

/** The change has timed out, and is still to be sent. */
export function isQueued(error: unknown): boolean {
  return (error as { queued?: boolean } | undefined)?.queued === true;
}

/** The cluster reports its size limit only in a refusal. */
export function sizeLimitIn(message: string): number | undefined {
  const limit = OVERSIZE.exec(message)?.[2];
  return limit === undefined ? undefined : Number(limit);
}

/** The refusal that the cluster would give. */
export function oversizeError(size: number, limit: number): Error {
  return new RangeError(`size is ${size}, but files.sizeMax is ${limit} bytes`);
}

function knownCause(message: string, files: readonly Attachment[], t: Translate): string | undefined {
  const [, bytes, limitBytes] = OVERSIZE.exec(message) ?? [];
  if (bytes === undefined) {
    const cause = CAUSES.find(([pattern]) => pattern.test(message))?.[1];
    return cause && t(cause);
  }
  const file = files.find((file) => file.size === Number(bytes));
  const [rounded, limit] = [fileSize(Number(bytes)), fileSize(Number(limitBytes))];
  const values = { size: rounded === limit ? t("just over {size}", { size: rounded }) : rounded, limit };
  if (file && isImage(file)) return t("The photo is {size}; the limit is {limit}.", values);
  const kind = file && mediaKind(file);
  if (kind === undefined) return t("The file is {size}; the limit is {limit}.", values);
  return kind === "video" ? t("The video is {size}; the limit is {limit}.", values) : t("The recording is {size}; the limit is {limit}.", values);
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[^.!?]$/.test(text) ? "." : "");
}
