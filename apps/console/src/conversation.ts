/** Lists of conversations, and one conversation with its messages and members. */
import { actionBar, deleteMessage, liftSilence, silence } from "./actions.ts";
import { type Api, type Message, path } from "./api.ts";
import { h } from "./dom.ts";
import { messageView } from "./message.ts";
import { PAGE_LEN, paged } from "./paged.ts";
import { address, amount, type Child, conversationLink, facts, json, quoted, row, section, table, userLink, type View } from "./view.ts";

/** As the backend sees it, or with `with` or `other`, as one user does. */
export interface Conversation {
  readonly conv: string;
  readonly kind: "direct" | "group";
  readonly head: number;
  readonly name?: string;
  readonly key?: string;
  readonly tags?: readonly string[];
  readonly data?: unknown;
  readonly rules?: Readonly<Record<string, string | number | boolean>>;
  readonly users?: readonly string[];
  readonly with?: string;
  readonly other?: string;
  readonly frozen?: boolean;
  readonly silenced?: readonly string[] | boolean;
}

interface Member {
  readonly user: string;
  readonly role: string;
}

export function conversationList(api: Api, route: string, tag?: string): Promise<HTMLElement> {
  const list = h("tbody");
  return paged<Conversation>({
    fetch: async (cursor) => {
      const page = await api.get<{ convs: Conversation[]; next: string | null }>("read", route, { tag, cursor, limit: PAGE_LEN });
      return { items: page.convs, next: page.next };
    },
    render: (one) => row(conversationLink(one.conv, title(one)), one.kind, one.key && quoted(one.key), tagLinks(one), amount(one.head)),
    list,
    frame: table("Conversations", ["Conversation", "Kind", "Key", "Tags", "Messages"], list),
    ifEmpty: "There are no such conversations.",
  });
}

export const conversation: View = async ({ api, query }) => conversationView(api, await api.get("read", path`/conversations/${query.get("id") ?? ""}`));

export async function conversationView(api: Api, one: Conversation): Promise<Child[]> {
  const details = facts({
    ID: one.conv,
    Kind: one.kind,
    Key: one.key && quoted(one.key),
    Tags: tagLinks(one),
    Rules: one.rules && Object.entries(one.rules).map(([name, value]) => `${name}: ${value}`).join(", "),
    Frozen: one.frozen && "yes",
    "Restricted users": Array.isArray(one.silenced) && joined(one.silenced.map(userLink)),
    Data: json(one.data),
  });
  const [members, messages] = await Promise.all([memberList(api, one.conv), messageList(api, one.conv)]);
  return [h("section", { class: "card" }, h("h2", {}, quoted(title(one))), details), section("Messages, newest first", messages), section("Members", members)];
}

function memberList(api: Api, conv: string): Promise<HTMLElement> {
  const list = h("tbody");
  return paged<Member>({
    fetch: async (cursor) => {
      const page = await api.get<{ members: Member[]; next: string | null }>("read", path`/conversations/${conv}/members`, { cursor, limit: PAGE_LEN });
      return { items: page.members, next: page.next };
    },
    render: ({ user, role }) => row(userLink(user), role, actionBar(silence(api, conv, user), liftSilence(api, conv, user))),
    list,
    frame: table("Members", ["User", "Role", "Actions"], list),
    ifEmpty: "There are no members.",
  });
}

function messageList(api: Api, conv: string): Promise<HTMLElement> {
  return paged<Message>({
    fetch: async (before) => {
      const { msgs, more } = await api.get<{ msgs: Message[]; more: boolean }>("read", path`/conversations/${conv}/messages`, { before, limit: PAGE_LEN });
      return { items: msgs, next: more && msgs[0] ? String(msgs[0].cseq) : null };
    },
    order: (one, other) => other.cseq - one.cseq,
    render: (message) => h("li", {}, messageView(message), message.body !== undefined && actionBar(deleteMessage(api, message))),
    list: h("ol", { class: "card messages" }),
    ifEmpty: "There are no messages.",
  });
}

function title(one: Conversation): string {
  return one.name ?? one.users?.join(" and ") ?? one.with ?? one.other ?? one.conv;
}

function tagLinks({ tags = [] }: Conversation): Child {
  return joined(tags.map((q) => h("a", { href: address("find", { by: "tag", q }) }, quoted(q))));
}

function joined(elements: readonly HTMLElement[]): Child {
  return elements.length > 0 && h("span", {}, ...elements.flatMap((element, index) => (index ? [", ", element] : [element])));
}
