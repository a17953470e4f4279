/** The top of the conversation list as one stored value. An app shows it at once, however long the whole store takes to load. */
import type { ClientConversation, ClientMessage } from "../client/types.ts";
import { attachmentsOf, textOf } from "../ui/body.ts";
import { authorOf } from "../ui/people.ts";
import { topicOf } from "../ui/place.ts";

/** More than a tablet shows. */
const ROWS_MAX = 30;
/** More than one line shows. */
const TEXT_LEN_MAX = 200;

export interface Preview {
  readonly user: string | undefined;
  /** Without the archived ones. Bodies are shortened. */
  readonly conversations: readonly ClientConversation[];
  /** Of the users whom the rows name. */
  readonly names: readonly (readonly [user: string, name: string])[];
}

export function topOf(conversations: readonly ClientConversation[]): ClientConversation[] {
  const top: ClientConversation[] = [];
  for (const conversation of conversations) if (!conversation.archived && top.push(conversation) === ROWS_MAX) break;
  return top;
}

export function previewOf(user: string | undefined, top: readonly ClientConversation[], nameOf: (user: string) => string): Preview {
  const users = new Set(top.flatMap((row) => row.with ?? row.other ?? authorOf(row.last) ?? []));
  // A message with a timer may have expired by the next start.
  const conversations = top.map(({ last, data, timers: _, ...row }) => ({ ...row, ...titleOnly({ ...row, data }), ...(last && !last.exp && { last: shortened(last) }) }));
  return { user, conversations, names: [...users].map((one) => [one, nameOf(one)]) };
}

/** Of `data`, a row shows only the topic. */
function titleOnly(conversation: ClientConversation): Pick<ClientConversation, "data"> {
  const title = topicOf(conversation)?.slice(0, TEXT_LEN_MAX);
  return title === undefined ? {} : { data: { title } };
}

function shortened({ meta: _, counts: __, ...message }: ClientMessage): ClientMessage {
  const files = attachmentsOf(message.body).map(({ name, type }) => ({ id: "", name, type }));
  return { ...message, reactions: {}, body: { text: textOf(message.body).slice(0, TEXT_LEN_MAX), files } };
}
