/** The dialogs that create a group and manage one. */
import type { ChatClient, ClientConversation, Member } from "chatcells";
import { defined, may } from "chatcells/ui";
import { confirmed, openDialog, retitle } from "./dialog.ts";
import { batched, h } from "./dom.ts";
import { MemberList } from "./member-list.ts";
import { attempt, isQueued, notice } from "./notice.ts";
import { formOptions } from "./pending.ts";
import { PeopleField } from "./people-field.ts";
import { goTo, goToList, linkTo } from "./place.ts";
import { onProfiles } from "./profiles.ts";
import { invalidateRoster, onRoster, rosterOf } from "./roster.ts";

/** The server's limit for a group name. */
const NAME_LEN_MAX = 128;
/** How often the open dialog checks whether its members are due to be fetched again. */
const CHECK_MS = 1_000;

/** A form that does one thing, which `action` names. If `submit` fails, the form stays as it was filled in. */
function form(action: string, submit: () => Promise<unknown>, ...content: Node[]): HTMLFormElement {
  const element = h("form", {}, ...content);
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    const button = defined(element.querySelector<HTMLButtonElement>("button[type=submit]"));
    // A second click must not do it twice.
    button.disabled = true;
    await attempt(action, submit());
    button.disabled = false;
  });
  return element;
}

function nameField(): HTMLInputElement {
  return h("input", { type: "text", dir: "auto", required: true, maxlength: NAME_LEN_MAX, autocomplete: "off" });
}

export function openNewGroup(chat: ChatClient): void {
  const name = nameField();
  const people = new PeopleField(chat, "Members", () => [chat.user ?? ""]);
  const make = async (): Promise<void> => {
    const users = people.take();
    if (users === undefined) return;
    // Without a connection, it waits only for the outbox.
    const making = chat.makeGroup(name.value.trim(), users, { timeoutMs: chat.connection.state === "live" ? undefined : 0 });
    const conv = await making.catch((error) => (isQueued(error) ? undefined : Promise.reject(error)));
    dialog.close();
    if (conv === undefined) notice("The group will be created as soon as the server can be reached.");
    else goTo(conv);
  };
  const buttons = h("div", { class: "buttons" }, h("button", { type: "submit", class: "primary" }, "Create group"));
  const dialog = openDialog("New group", form("create the group", make, h("label", {}, "Group name", name), people.element, buttons));
  dialog.addEventListener("close", people.close);
  name.focus();
}

export function openGroup(chat: ChatClient, conv: string): void {
  const members = (): readonly Member[] => rosterOf(chat, conv).members ?? [];
  const people = new PeopleField(chat, "Add people", () => members().map(({ user }) => user));
  const add = async (): Promise<void> => {
    const users = people.take();
    if (!users?.length) return;
    await chat.addMembers(conv, users, formOptions(chat));
    people.clear();
    invalidateRoster();
  };
  const name = nameField();
  const submit = (label: string): HTMLElement => h("button", { type: "submit" }, label);
  const renaming = form("rename the group", () => chat.rename(conv, name.value.trim(), formOptions(chat)), h("label", {}, "Group name", name), submit("Rename"));
  const adding = form("add the people", add, people.element, submit("Add"));
  renaming.className = adding.className = "inline-form";
  const leave = async (): Promise<void> => {
    const sure = await confirmed("Leave this group?", afterLeaving(chat.conversation(conv), members().length), "Leave");
    if (!sure || !(await attempt("leave the group", chat.leave(conv, formOptions(chat))))) return;
    dialog.close();
    goToList();
  };
  const list = new MemberList(chat, conv);
  const leaving = h("div", { class: "buttons" }, h("button", { type: "button", class: "danger", onclick: () => void leave() }, "Leave group"));
  const link = h("input", { type: "text", readonly: true, value: linkTo(conv), onfocus: () => link.select() });
  const sharing = h("label", {}, "Anyone who is signed in can join with this link", link);
  const dialog = openDialog("Group", sharing, renaming, adding, list.element, leaving);
  const update = (): void => {
    const title = chat.conversation(conv)?.name;
    if (title !== undefined && title !== name.defaultValue) {
      retitle(dialog, title);
      // The field follows its default value until the user types in it.
      name.defaultValue = title;
    }
    sharing.hidden = chat.conversation(conv)?.rules?.join !== "open";
    adding.hidden = !may(chat, conv, "addMembers");
    renaming.hidden = !may(chat, conv, "rename");
    leaving.hidden = chat.conversation(conv) === undefined || !may(chat, conv, "leave");
    list.update();
  };
  const updateSoon = batched(() => dialog.open && update());
  const timer = setInterval(updateSoon, CHECK_MS);
  const endings = [chat.listen(updateSoon), onRoster(updateSoon), onProfiles(updateSoon), people.close, () => clearInterval(timer)];
  for (const end of endings) dialog.addEventListener("close", end);
  update();
}

function afterLeaving(group: ClientConversation | undefined, members: number): string {
  const isOpen = group?.rules?.join === "open";
  if (members === 1 && !isOpen) return "You are the last member. The group and its messages will be permanently inaccessible.";
  const role = group?.role === "owner" ? " Ownership passes permanently to another member." : "";
  return `You will stop receiving its messages.${role} ${isOpen ? "You can join again with its link." : "Others can add you again."}`;
}
