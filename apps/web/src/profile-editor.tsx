/** Edits the user's own name. Only the development sign-in allows this: elsewhere, the application's backend sets profiles. */
import type { Profile } from "chatcells";
import { useModels } from "chatcells/react";
import { Avatar, closeDialog, Dialog, Form, TextField } from "chatcells/react-dom";
import { type ChatModels, directWith, UserError } from "chatcells/ui";
import { type ReactElement, useRef, useState } from "react";

const NAME_LEN_MAX = 128;
/** The server accepts a change before it has stored it, so the page reads it back. A failover takes a few seconds. */
const CONFIRM_TIME_MAX_MS = 15_000;
const CONFIRM_PAUSE_MS = 150;

export function ProfileEditor({ profile: { user, name: before = "", avatar } }: { profile: Profile }): ReactElement {
  const [models, dialog, [name, setName]] = [useModels(), useRef<HTMLDialogElement>(null), useState(before)];
  const save = (): Promise<void> => store(models, { user, name: name.trim() || undefined, avatar }).then(() => dialog.current?.close());
  return (
    <Dialog ref={dialog} title="Your profile">
      <Form action="save your profile" submit={save}>
        <div className="own">
          <Avatar place={directWith(user)} />
          <p className="hint">Others start a chat with you as <b dir="auto">{user}</b></p>
        </div>
        <TextField label="Display name" data-autofocus maxLength={NAME_LEN_MAX} autoComplete="name" placeholder={user} value={name} onChange={({ target }) => setName(target.value)} />
        <div className="buttons">
          <button type="button" onClick={closeDialog}>Cancel</button>
          <button type="submit" className="primary">Save</button>
        </div>
      </Form>
    </Dialog>
  );
}

async function store({ chat, names }: ChatModels, wanted: Omit<Profile, "rev">): Promise<void> {
  const answer = await fetch("v1/profile", { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(wanted) });
  if (!answer.ok) throw new Error(await answer.text());
  for (const until = Date.now() + CONFIRM_TIME_MAX_MS; Date.now() < until; ) {
    await new Promise((resolve) => setTimeout(resolve, CONFIRM_PAUSE_MS));
    const [stored] = await chat.profiles([wanted.user]);
    if (stored && stored.name === wanted.name && stored.avatar === wanted.avatar) return names.profiles.accept([stored]);
  }
  throw new UserError("The server did not confirm the change.");
}
