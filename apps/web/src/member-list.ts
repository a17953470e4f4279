/** The current members of a group with their roles, and what the user may do with each. */
import type { ChatClient, Member } from "chatcells";
import { bestFirst, describeFailure, directWith, may, outranks } from "chatcells/ui";
import { confirmed } from "./dialog.ts";
import { h, iconButton, setText } from "./dom.ts";
import { type Item, openMenu } from "./menu.ts";
import { attempt } from "./notice.ts";
import { avatar } from "./people.ts";
import { personOf } from "./people-picker.ts";
import { appearance, displayName } from "./profiles.ts";
import { invalidateRoster, rosterOf } from "./roster.ts";

const ROLE_NAMES: Record<Member["role"], string> = { owner: "Owner", admin: "Admin", member: "" };
/** A longer list gets a search field. */
const GLANCE_LEN_MAX = 12;
/** The search field finds the members beyond these. */
const SHOWN_MAX = 500;

interface Row {
  readonly element: HTMLLIElement;
  readonly shows: string;
  /** Removing the row closes its menu. */
  readonly removal: AbortController;
}

export class MemberList {
  readonly #filter = h("input", { type: "text", dir: "auto", autocomplete: "off", placeholder: "Find a member", "aria-label": "Find a member", oninput: () => this.update() });
  readonly #list = h("ul", { "aria-label": "Members of the group" });
  readonly #status = h("p", { class: "hint", role: "status" });
  readonly element = h("div", { class: "members" }, this.#filter, this.#list, this.#status);
  readonly #chat: ChatClient;
  readonly #conv: string;
  readonly #rows = new Map<string, Row>();

  constructor(chat: ChatClient, conv: string) {
    this.#chat = chat;
    this.#conv = conv;
  }

  update(): void {
    const { members, error } = rosterOf(this.#chat, this.#conv);
    const query = this.#filter.value.trim();
    const all = members ?? [];
    const found = query === "" ? all : bestFirst(query, all.map((member) => ({ ...member, ...personOf(member.user) })));
    this.#filter.hidden = all.length <= GLANCE_LEN_MAX && query === "";
    this.#render(found.slice(0, SHOWN_MAX), sharedNames(all));
    if (!may(this.#chat, this.#conv, "listMembers")) setText(this.#status, "Only admins can see who is in this group.");
    else if (error !== undefined) setText(this.#status, describeFailure("load the members", error));
    else if (members === undefined) setText(this.#status, this.#chat.connection.state === "live" ? "Loading members…" : "The members appear when you are connected.");
    else if (found.length > SHOWN_MAX) setText(this.#status, `${found.length - SHOWN_MAX} more. Type a name to find them.`);
    else setText(this.#status, found.length === 0 ? "No member has this name." : "");
  }

  /** Leaves unchanged rows alone, which may have the focus. */
  #render(members: readonly Member[], shared: ReadonlySet<string>): void {
    const isAmbiguous = (user: string): boolean => shared.has(displayName(user));
    const looks = new Map(members.map(({ user, role }) => [user, `${role} ${this.#chat.role(this.#conv)} ${isAmbiguous(user)} ${appearance([user])}`]));
    for (const [user, row] of this.#rows) {
      if (looks.get(user) === row.shows) continue;
      row.removal.abort();
      row.element.remove();
      this.#rows.delete(user);
    }
    let next = this.#list.firstElementChild;
    for (const member of members) {
      const row = this.#rows.get(member.user) ?? this.#row(member, looks.get(member.user) ?? "", isAmbiguous(member.user) ? member.user : undefined);
      this.#rows.set(member.user, row);
      if (row.element === next) next = next.nextElementSibling;
      else this.#list.insertBefore(row.element, next);
    }
  }

  /** `hint` stands below the name. */
  #row(member: Member, shows: string, hint: string | undefined): Row {
    const { user, role } = member;
    const name = displayName(user);
    const removal = new AbortController();
    const more: HTMLElement = iconButton("more", `Actions for ${name}`, () => {
      const menu = openMenu(name, more, this.#actions(member));
      removal.signal.addEventListener("abort", () => menu.isConnected && menu.hidePopover());
    });
    more.setAttribute("aria-haspopup", "menu");
    const element = h(
      "li",
      {},
      avatar(directWith(user)),
      h("span", { class: "title", title: user }, h("span", { class: "name", dir: "auto" }, user === this.#chat.user ? `${name} (you)` : name), hint && h("span", { class: "hint", dir: "auto" }, hint)),
      h("span", { class: "role" }, ROLE_NAMES[role]),
      outranks(this.#chat, this.#conv, member) && more,
    );
    return { element, shows, removal };
  }

  #actions({ user, role }: Member): Item[] {
    const [chat, conv, name] = [this.#chat, this.#conv, displayName(user)];
    const change = (action: string, work: Promise<void>): void => void attempt(action, work).then(invalidateRoster);
    const to = (label: string, next: Member["role"]): Item => ({ label, choose: () => change(`change the role of ${name}`, chat.changeRole(conv, user, next)) });
    const transfer = async (): Promise<void> => {
      const explanation = "You become an admin. Only the new owner can transfer the group back to you.";
      if (await confirmed(`Make ${name} the owner?`, explanation, "Make owner")) change(`make ${name} the owner`, chat.changeRole(conv, user, "owner"));
    };
    const remove = async (): Promise<void> => {
      const explanation = "They stop receiving its messages. An admin can add them again.";
      if (await confirmed(`Remove ${name} from the group?`, explanation, "Remove")) change(`remove ${name}`, chat.removeMembers(conv, [user]));
    };
    const isOwner = chat.role(conv) === "owner";
    return [
      ...(isOwner ? [role === "admin" ? to("Make an ordinary member", "member") : to("Make admin", "admin")] : []),
      ...(isOwner && chat.features.includes("rename") ? [{ label: "Make owner", choose: () => void transfer() }] : []),
      { label: "Remove from group", danger: true, choose: () => void remove() },
    ];
  }
}

/** Members with one of these names are told apart by their IDs. */
function sharedNames(members: readonly Member[]): Set<string> {
  const [seen, shared] = [new Set<string>(), new Set<string>()];
  for (const name of members.map(({ user }) => displayName(user))) (seen.has(name) ? shared : seen).add(name);
  return shared;
}
