/** The dialog that lists the users whom this user has blocked, with or without a chat. */
import type { ChatClient } from "chatcells";
import { openDialog } from "./dialog.ts";
import { batched, h, setText } from "./dom.ts";
import { attempt } from "./notice.ts";
import { personOf, showChoice } from "./people-picker.ts";
import { appearance, displayName, onProfiles } from "./profiles.ts";

export function openBlockedUsers(chat: ChatClient): void {
  const list = h("ul", { "aria-label": "Blocked users" });
  const status = h("p", { class: "hint", role: "status" });
  const dialog = openDialog("Blocked users", status, h("div", { class: "members" }, list));
  let shows: string | undefined;
  const update = (): void => {
    const users = chat.blockedUsers();
    const unblocking = new Set(chat.pendingChanges().flatMap(({ command }) => (command.t === "unblock" ? [command["user"]] : [])));
    const looks = JSON.stringify([users, appearance(users), [...unblocking]]);
    if (looks === shows) return;
    shows = looks;
    if (list.contains(document.activeElement)) dialog.querySelector("button")?.focus();
    list.replaceChildren(...users.map((user) => h("li", {}, ...showChoice(personOf(user)), unblocking.has(user) ? h("span", { class: "role" }, "Unblocking…") : unblockButton(chat, user))));
    setText(status, users.length === 0 ? "You have not blocked anybody." : "They cannot send you direct messages.");
  };
  const updateSoon = batched(update);
  for (const end of [chat.listen(updateSoon), onProfiles(updateSoon)]) dialog.addEventListener("close", end);
  update();
}

function unblockButton(chat: ChatClient, user: string): HTMLElement {
  const name = displayName(user);
  // The second click of a double click would hit the row that has moved up.
  const onclick = ({ detail }: MouseEvent): void => void (detail < 2 && attempt(`unblock ${name}`, chat.block(user, false)));
  return h("button", { type: "button", "aria-label": `Unblock ${name}`, onclick }, "Unblock");
}
