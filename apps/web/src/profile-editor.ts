/** Edits the user's own name. Only the development sign-in allows this: elsewhere, the application's backend sets profiles. */
import type { ChatClient } from "chatcells";
import { describeFailure, directWith } from "chatcells/ui";
import { openDialog } from "./dialog.ts";
import { h } from "./dom.ts";
import { avatar } from "./people.ts";
import { showProfile } from "./profiles.ts";

const NAME_LEN_MAX = 128;
/** The server accepts a change before it has stored it, so the page reads it back. A failover takes a few seconds. */
const CONFIRM_TIME_MAX_MS = 15_000;
const CONFIRM_PAUSE_MS = 150;

export async function openProfileEditor(chat: ChatClient, user: string): Promise<void> {
  const [profile] = await chat.profiles([user]);
  const name = h("input", { type: "text", dir: "auto", maxlength: NAME_LEN_MAX, autocomplete: "name", placeholder: user, value: profile?.name });
  const problem = h("p", { class: "danger", role: "alert" });
  const save = h("button", { type: "submit", class: "primary" }, "Save");
  const onsubmit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    save.disabled = true;
    try {
      await store(chat, { user, name: name.value.trim() || undefined, avatar: profile?.avatar });
      dialog.close();
    } catch (error) {
      problem.textContent = describeFailure("save your profile", error);
    }
    save.disabled = false;
  };
  const dialog = openDialog(
    "Your profile",
    h(
      "form",
      { onsubmit },
      h("div", { class: "own" }, avatar(directWith(user)), h("p", { class: "hint" }, "Others start a chat with you as ", h("b", { dir: "auto" }, user))),
      h("label", {}, "Display name", name),
      problem,
      h("div", { class: "buttons" }, h("button", { type: "button", onclick: () => dialog.close() }, "Cancel"), save),
    ),
  );
  name.select();
  name.focus();
}

async function store(chat: ChatClient, wanted: { user: string; name: string | undefined; avatar: string | undefined }): Promise<void> {
  const answer = await fetch("v1/profile", { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(wanted) });
  if (!answer.ok) throw new Error(await answer.text());
  for (const until = Date.now() + CONFIRM_TIME_MAX_MS; Date.now() < until; ) {
    await new Promise((resolve) => setTimeout(resolve, CONFIRM_PAUSE_MS));
    const [stored] = await chat.profiles([wanted.user]);
    if (stored && stored.name === wanted.name && stored.avatar === wanted.avatar) return showProfile(stored);
  }
  throw new Error("the server did not confirm the change");
}
