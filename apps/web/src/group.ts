/** Groups: making one, and who belongs to it with which role. */
import type { ChatClient, Member } from "chatcells";
import { confirmed, openDialog, retitle } from "./dialog.ts";
import { h, icon } from "./dom.ts";
import { openMenu, type Item } from "./menu.ts";
import { attempt, explain } from "./notice.ts";
import { avatar } from "./people.ts";
import { directWith, goTo, goToList } from "./place.ts";
import { appearance, displayName, onProfiles } from "./profiles.ts";

/** The server's limit for a group name. */
const NAME_LEN_MAX = 128;

const ROLE_NAMES: Record<Member["role"], string> = { owner: "Owner", admin: "Admin", member: "" };

/** Names may have spaces, so commas separate them. */
function namesIn(text: string): string[] {
  return [...new Set(text.split(/[,;\n]/).map((name) => name.trim()))].filter((name) => name !== "");
}

/** A form that does one thing; when `submit` fails it stays, as it was filled in. */
function form(submit: () => Promise<unknown>, ...content: Node[]): HTMLFormElement {
  const element = h("form", {}, ...content);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    const button = element.querySelector<HTMLButtonElement>("button[type=submit]")!;
    // A second click must not do it twice.
    button.disabled = true;
    await attempt(submit());
    button.disabled = false;
  });
  return element;
}

function nameField(value = ""): HTMLInputElement {
  return h("input", { type: "text", dir: "auto", required: true, maxlength: NAME_LEN_MAX, autocomplete: "off", value });
}

/** A field with its button beside it, hidden until the user's role is known to allow it. */
function inlineForm(label: string, field: HTMLInputElement, action: string, submit: () => Promise<unknown>): HTMLFormElement {
  const element = form(submit, h("label", {}, label, field), h("button", { type: "submit" }, action));
  element.className = "inline-form";
  element.hidden = true;
  return element;
}

export function openNewGroup(chat: ChatClient): void {
  const name = nameField();
  const users = h("input", { type: "text", dir: "auto", autocomplete: "off", autocapitalize: "none", placeholder: "bob, carol" });
  const make = async (): Promise<void> => {
    const conv = await chat.makeGroup(name.value.trim(), namesIn(users.value));
    dialog.close();
    goTo(conv);
  };
  const dialog = openDialog(
    "New group",
    form(
      make,
      h("label", {}, "Group name", name),
      h("label", {}, "Members, separated by commas", users),
      h("div", { class: "buttons" }, h("button", { type: "submit", class: "primary" }, "Create group")),
    ),
  );
  name.focus();
}

export async function openGroup(chat: ChatClient, conv: string): Promise<void> {
  const list = h("ul", { class: "members" });
  const users = h("input", { type: "text", dir: "auto", autocomplete: "off", autocapitalize: "none", placeholder: "dave, erin" });
  const adding = inlineForm("Add people", users, "Add", async () => {
    await chat.addMembers(conv, namesIn(users.value));
    users.value = "";
    await refresh();
  });
  const name = nameField(chat.conversation(conv)?.name);
  const renaming = inlineForm("Group name", name, "Rename", () => chat.rename(conv, name.value.trim()));
  let members: readonly Member[] = [];
  const ownRole = (): Member["role"] | undefined => members.find((member) => member.user === chat.user)?.role;
  const leave = async (): Promise<void> => {
    const sure = await confirmed("Leave this group?", afterLeaving(ownRole(), members.length), "Leave");
    if (!sure || !(await attempt(chat.leave(conv)))) return;
    dialog.close();
    goToList();
  };
  const dialog = openDialog(
    chat.conversation(conv)?.name ?? "Group",
    renaming,
    adding,
    list,
    h("div", { class: "buttons" }, h("button", { type: "button", class: "danger", onclick: () => void leave() }, "Leave group")),
  );
  const stopListening = chat.listen((update) => {
    if (update.kind !== "renamed" || update.conv !== conv) return;
    retitle(dialog, update.name);
    // The field follows its default value until the user types in it.
    name.defaultValue = update.name;
  });
  dialog.addEventListener("close", stopListening);
  let shown = "";
  const show = (): void => {
    const change = (work: Promise<unknown>): void => void attempt(work.then(refresh));
    const own = ownRole();
    shown = appearance(members.map(({ user }) => user));
    list.replaceChildren(...members.map((member) => showMember(member, chat, actionsFor(member, own, chat, conv, change))));
  };
  dialog.addEventListener("close", onProfiles(() => shown !== "" && shown !== appearance(members.map(({ user }) => user)) && show()));

  const refresh = async (): Promise<void> => {
    members = await chat.members(conv);
    const own = ownRole();
    adding.hidden = own !== "owner" && own !== "admin";
    renaming.hidden = adding.hidden || !chat.features.includes("rename");
    show();
  };
  list.append(h("li", { class: "hint" }, "Loading members…"));
  try {
    await refresh();
  } catch (error) {
    list.replaceChildren(h("li", { class: "hint" }, explain(error)));
  }
}

function afterLeaving(own: Member["role"] | undefined, members: number): string {
  if (members === 1) return "You are the last member. The group and its messages will be permanently inaccessible.";
  const role = own === "owner" ? " Ownership passes permanently to another member." : "";
  return `You will stop receiving its messages.${role} Others can add you again.`;
}

function showMember({ user, role }: Member, chat: ChatClient, actions: Item[]): HTMLLIElement {
  const name = displayName(user);
  const more = h(
    "button",
    { type: "button", class: "icon-button", "aria-label": `Actions for ${name}`, "aria-haspopup": "menu", onclick: () => openMenu(name, more, actions) },
    icon("more"),
  );
  return h(
    "li",
    {},
    avatar(directWith(user)),
    // Two members can have the same name.
    h("span", { class: "name", dir: "auto", title: user }, user === chat.user ? `${name} (you)` : name),
    h("span", { class: "role" }, ROLE_NAMES[role]),
    actions.length > 0 && more,
  );
}

/** What one's own role allows with this member. */
function actionsFor(member: Member, own: Member["role"] | undefined, chat: ChatClient, conv: string, change: (work: Promise<unknown>) => void): Item[] {
  const { user, role } = member;
  if (own === "owner" ? role === "owner" : own !== "admin" || role !== "member") return [];
  const to = (label: string, next: Member["role"]): Item => ({ label, choose: () => change(chat.changeRole(conv, user, next)) });
  const transfer = async (): Promise<void> => {
    const explanation = "You become an admin. Only the new owner can transfer the group back to you.";
    if (await confirmed(`Make ${displayName(user)} the owner?`, explanation, "Make owner")) change(chat.changeRole(conv, user, "owner"));
  };
  return [
    ...(own === "owner" ? [role === "admin" ? to("Make an ordinary member", "member") : to("Make admin", "admin")] : []),
    ...(own === "owner" && chat.features.includes("rename") ? [{ label: "Make owner", choose: () => void transfer() }] : []),
    { label: "Remove from group", danger: true, choose: () => change(chat.removeMembers(conv, [user])) },
  ];
}
