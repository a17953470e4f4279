/** Describes a failure in a user's words: the action, the cause and the limit. */
import type { Refusal } from "../client/types.ts";
import { type Attachment, fileSize, isImage, mediaKind } from "./body.ts";

/** Messages of the server and the client, with their translations. A failed message keeps only this text of its refusal. */
const CAUSES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^the change of the timer failed/, "The timer could not be changed first."],
  [/^the removal of a member failed/, "The member could not be removed first."],
  [/^the message was lost in a restore/, "The server lost it when it was restored from a backup."],
  // A sender must not learn of a block.
  [/^not sent$|has blocked you$/, ""],
  [/^limit reached: pinned messages/, "A chat can have at most 50 pinned messages. Unpin one first."],
  [/^limit reached: reactions per user/, "You can add at most 32 reactions to one message."],
  [/^limit reached: reactions per message/, "A message can have at most 256 reactions."],
  [/^limit reached: members per group/, "A group can have at most 10,000 members."],
  [/^limit reached: unattached files/, "You can have at most 32 unsent files in one chat."],
  [/^limit reached: hidden messages/, "You can delete messages for yourself in at most 2,000 places of one chat."],
  [/^body exceeds 65536 bytes/, "The text is too long; the limit is 64 KB."],
  [/^`users` .*\b256\b/, "You can add at most 256 people at a time."],
  [/^the outbox is full/, "Too many messages are waiting to be sent."],
  [/^the conversation is frozen/, "This chat is frozen."],
  [/^the room was closed, or/, "This room is no longer open to you."],
  [/^the device is offline/, "You are offline."],
  [/^(request timed out|failed to upload the file|Failed to fetch)/, "The server did not answer. Check your connection and try again."],
  [/^the (client has stopped|chat was closed)/, "The chat is disconnected. Reload the page."],
];

/** `action` completes "Could not …". */
export function describeFailure(action: string, error: unknown): string {
  return `Could not ${action}. ${causeOf(error)}`.trim();
}

/** One or two sentences, or nothing if the user must not know the cause. */
export function causeOf(error: unknown): string {
  const { code, reason, temporary, message = "" } = (error ?? {}) as Partial<Refusal>;
  if (reason === "blocked") return "";
  // The application's backend wrote this text for its users.
  if (reason === "rejected") return message === reason ? "The application refused it." : sentence(message);
  const known = translate(message);
  if (known !== undefined) return known;
  if (reason === "unknown_command") return "This server does not support it.";
  if (code === 429) return "You have reached a rate limit. Try again later.";
  if (temporary) return "The server is unavailable at the moment. Try again later.";
  if (code === 404) return "It no longer exists, or you do not have access to it.";
  return sentence(message);
}

/** What stands below a message that has failed with this `error`. */
export function describeUnsent(error = "", files: readonly Attachment[] = []): string {
  const cause = describeOversize(error, files) ?? translate(error) ?? error;
  return cause === "" ? "Not sent" : `Not sent: ${cause}`;
}

/** The cluster reports its size limit only in a refusal. */
function describeOversize(error: string, files: readonly Attachment[]): string | undefined {
  const [, size, limit] = /^size is (\d+), but files\.sizeMax is (\d+)/.exec(error) ?? [];
  if (size === undefined) return undefined;
  const file = files.find((file) => file.size === Number(size));
  const noun = file && isImage(file) ? "photo" : { video: "video", audio: "recording", none: "file" }[(file && mediaKind(file)) ?? "none"];
  const [shownSize, shownLimit] = [fileSize(Number(size)), fileSize(Number(limit))];
  return `The ${noun} is ${shownSize === shownLimit ? "just over " : ""}${shownSize}; the limit is ${shownLimit}.`;
}

function translate(message: string): string | undefined {
  return CAUSES.find(([pattern]) => pattern.test(message))?.[1];
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[^.!?]$/.test(text) ? "." : "");
}
