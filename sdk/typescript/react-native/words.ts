/** The names of conversations and senders, and a message in one line. */
import type { ClientConversation, ClientMessage } from "../client/types.ts";
import { isOwn } from "../ui/people.ts";
import { topicOf } from "../ui/place.ts";
import type { Strings } from "./strings.ts";

/** What a text about users needs. */
export interface Voice {
  readonly user: string | undefined;
  readonly nameOf: (user: string) => string;
  readonly strings: Strings;
}

export function titleOf(conversation: ClientConversation | undefined, { nameOf, strings }: Voice): string {
  const [user, topic] = [conversation?.with ?? conversation?.other, conversation && topicOf(conversation)];
  if (user === undefined) return conversation?.name ?? strings.group;
  return topic ? strings.titleWithTopic(nameOf(user), topic) : nameOf(user);
}

/** A system message never appears as a user's own words. */
export function senderOf(message: ClientMessage, { user, nameOf, strings }: Voice): string {
  return message.system ? strings.system : isOwn(message, user) ? strings.you : nameOf(message.from);
}

/** More than two lines show. */
const LINE_LEN_MAX = 200;

export function lineOf(message: ClientMessage, strings: Strings): string {
  if (message.lost) return strings.lost;
  return message.deleted ? strings.deleted : strings.summary(message.body).slice(0, LINE_LEN_MAX).replace(/\s+/g, " ");
}

/** The line after its sender's name. A lost message has no sender. */
export function signedLineOf(message: ClientMessage, voice: Voice): string {
  return (message.lost ? "" : `${senderOf(message, voice)}: `) + lineOf(message, voice.strings);
}
