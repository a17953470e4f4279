/** Finds a user by ID, or conversations by ID, group key or tag. */
import { type Api, path } from "./api.ts";
import { conversationList, conversationView } from "./conversation.ts";
import { h } from "./dom.ts";
import { userView } from "./users.ts";
import { address, type Child, failure, type View } from "./view.ts";

interface Search {
  readonly by: string;
  readonly label: string;
  readonly find: (api: Api, text: string) => Promise<Child[]>;
}

const SEARCHES: readonly Search[] = [
  { by: "user", label: "User ID", find: userView },
  { by: "id", label: "Conversation ID", find: async (api, id) => conversationView(api, await api.get("read", path`/conversations/${id.trim()}`)) },
  { by: "key", label: "Group key", find: async (api, key) => conversationView(api, await api.get("read", path`/groups/${key}`)) },
  { by: "tag", label: "Tag", find: async (api, tag) => [await conversationList(api, "/conversations", tag)] },
];

export const find: View = async ({ api, query }) => {
  const search = SEARCHES.find(({ by }) => by === query.get("by"));
  const text = query.get("q") ?? "";
  const kind = h("select", {}, ...SEARCHES.map((one) => h("option", { value: one.by, selected: one === search }, one.label)));
  const input = h("input", { type: "search", value: text, required: true, autocomplete: "off", autocapitalize: "none", spellcheck: "false" });
  const onsubmit = (event: SubmitEvent) => {
    event.preventDefault();
    const before = location.hash;
    location.hash = address("find", { by: kind.value, q: input.value });
    if (location.hash === before) dispatchEvent(new HashChangeEvent("hashchange"));
  };
  const fields = [h("label", {}, "Find by", kind), h("label", { class: "wide" }, "Exact value", input)];
  const form = h("form", { class: "find", role: "search", onsubmit }, ...fields, h("button", { class: "primary" }, "Find"));
  return [form, ...(search && text ? await search.find(api, text).catch((error) => [failure(error)]) : [])];
};
