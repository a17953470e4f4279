/** One user, and the list of bans. */
import { actionBar, ban, liftBan } from "./actions.ts";
import { type Api, path } from "./api.ts";
import { conversationList } from "./conversation.ts";
import { h } from "./dom.ts";
import { PAGE_LEN, paged } from "./paged.ts";
import { type Child, facts, failure, json, quoted, row, section, table, time, userLink, type View } from "./view.ts";

interface Profile {
  readonly name?: string;
  readonly avatar?: string;
  readonly data?: unknown;
}

interface Ban {
  readonly user: string;
  readonly until?: number;
}

export const user: View = ({ api, query }) => userView(api, query.get("id") ?? "");

/** A key without the scope `read` can still ban. */
export async function userView(api: Api, id: string): Promise<Child[]> {
  const card = (details: Child) => h("section", { class: "card" }, h("h2", {}, quoted(id)), details, actionBar(ban(api, id), liftBan(api, id)));
  try {
    const [{ name, avatar, data }, conversations] = await Promise.all([
      api.get<Profile>("read", path`/users/${id}/profile`),
      conversationList(api, path`/users/${id}/conversations`),
    ]);
    // The avatar stays an address, because its host would learn of the moderator.
    return [card(facts({ Name: quoted(name ?? "Not set"), Avatar: avatar, Data: json(data) })), section("Conversations", conversations)];
  } catch (error) {
    return [card(failure(error))];
  }
}

export const bans: View = async ({ api }) => {
  const list = h("tbody");
  const all = await paged<Ban>({
    fetch: async (cursor) => {
      const page = await api.get<{ bans: Ban[]; next: string | null }>("moderate", "/bans", { cursor, limit: PAGE_LEN });
      return { items: page.bans, next: page.next };
    },
    order: (one, other) => one.user.localeCompare(other.user),
    render: ({ user, until }) => row(userLink(user), until ? time(until) : "When lifted", actionBar({ ...liftBan(api, user), isFinal: true })),
    list,
    frame: table("Bans", ["User", "Ends", "Actions"], list),
    ifEmpty: "No user is banned.",
  });
  return [all];
};
