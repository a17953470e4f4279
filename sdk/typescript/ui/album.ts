/** Sends a text with files. More files than one message holds become several messages, which are cancelled, fail and are retried together. */
import { FILES_MAX } from "../client/bodies.ts";
import type { ChatClient, ClientMessage } from "../client/types.ts";
import { uuid } from "../client/uuid.ts";
import { type Attachment, makeBody } from "./body.ts";

/** An entry of a body's `files`, with the content in the place of the IDs. */
export interface OutgoingFile extends Omit<Attachment, "id" | "thumb"> {
  readonly id: Blob;
  readonly thumb?: Blob | undefined;
}

export interface Caption {
  readonly text: string;
  readonly mentions: readonly string[];
  readonly re?: number | undefined;
}

/**
 * Queues all of the messages before it returns, so that no later one can overtake them. The first has the text. It resolves when the
 * outbox has stored them. If it rejects, none of them is sent.
 */
export async function sendAlbum(chat: ChatClient, place: string, { text, mentions, re }: Caption, files: readonly OutgoingFile[]): Promise<void> {
  const parts = split(files);
  const album = parts.length > 1 ? uuid(Date.now()) : undefined;
  const sends = parts.map((part, index) => {
    const others = part.length > 0 ? { files: part } : {};
    return chat.send(place, index === 0 ? makeBody(text, mentions, others) : others, { re, album });
  });
  const results = await Promise.allSettled(sends);
  const failure = results.find((result) => result.status === "rejected");
  if (failure === undefined) return;
  for (const result of results) if (result.status === "fulfilled") await chat.cancel(place, result.value.mid ?? "");
  throw failure.reason;
}

/** Applies a call of the client to a message in the outbox and to the rest of its album, in one step. */
export async function forAlbum(chat: ChatClient, place: string, message: ClientMessage, call: "cancel" | "retry" | "discard"): Promise<void> {
  await Promise.all(albumOf(chat, place, message).map(({ mid = "" }) => chat[call](place, mid)));
}

/** The messages in the outbox that were sent together with this one, and itself. */
export function albumOf(chat: ChatClient, place: string, { mid, album }: ClientMessage): ClientMessage[] {
  return chat.messages(place).filter((other) => other.cseq === undefined && (other.mid === mid || (album !== undefined && other.album === album)));
}

/** The files of each message. Thumbnails count, so ten photos take two messages. There is at least one message. */
function split(files: readonly OutgoingFile[]): OutgoingFile[][] {
  const count = (part: readonly OutgoingFile[]): number => part.length + part.filter(({ thumb }) => thumb).length;
  const fitting = files.filter((_, index) => count(files.slice(0, index + 1)) <= FILES_MAX);
  return fitting.length === files.length ? [fitting] : [fitting, ...split(files.slice(fitting.length))];
}
