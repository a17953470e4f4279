/** A group's name and members, with all that the user's role allows: renaming, adding, roles, removing and leaving. */
import { type ReactElement, useRef, useState } from "react";
import type { Member } from "../client/types.ts";
import { useChat, useModels, useRoster, useShownConversation } from "../react/index.ts";
import { bestFirst, describeFailure, directWith, may, outranks, QUEUED, type Stop } from "../ui/index.ts";
import { useIsLive, useReading, useUi } from "./context.ts";
import { Button, Form, IconButton, TextField } from "./controls.tsx";
import { Confirm, Dialog } from "./dialog.tsx";
import { Menu, type MenuItems } from "./menu.tsx";
import { Avatar } from "./people.tsx";
import { usePeopleField } from "./people-field.tsx";
import { WaitingBar } from "./waiting.tsx";

/** The server's limit for a group's name. */
const NAME_LEN_MAX = 128;
/** A longer list gets a search field. */
const GLANCE_LEN_MAX = 12;
/** The search field finds the members beyond these. */
const SHOWN_MAX = 500;

export interface MembersProps {
  readonly conv: string;
  /** The user has chosen to leave the group. */
  readonly onLeave?: (() => void) | undefined;
}

export function Members({ conv, onLeave }: MembersProps): ReactElement {
  const [chat, { t, show, queue, hrefOf }, group, { members = [] }] = [useChat(), useUi(), useShownConversation(conv), useRoster(conv)];
  const [people, [typed, setTyped]] = [usePeopleField(t("Add people"), conv), useState<string>()];
  const [name, isOpen] = [typed ?? group?.name ?? "", group?.rules?.join === "open"];
  const add = async (): Promise<void> => {
    const users = people.take();
    if (users?.length) await chat.addMembers(conv, users, QUEUED).then(people.clear);
  };
  const leave = (): void => {
    queue(chat.leave(conv, QUEUED));
    onLeave?.();
  };
  const afterLeaving =
    members.length === 1 && !isOpen
      ? [t("You are the last member. The group and its messages will be permanently inaccessible.")]
      : [
          t("You will stop receiving its messages."),
          group?.role === "owner" ? t("You give up the ownership permanently.") : "",
          isOpen ? t("You can join again with its link.") : t("Others can add you again."),
        ];
  // Without the query, which can name this user.
  const link = isOpen && hrefOf && globalThis.location && new URL(hrefOf(conv), location.origin + location.pathname).href;
  return (
    <>
      {link && <TextField label={t("Anyone who is signed in can join with this link")} readOnly value={link} onFocus={({ target }) => target.select()} />}
      {may(chat, conv, "rename") && (
        <Form className="inline-form" action={t("rename the group")} submit={() => chat.rename(conv, name.trim(), QUEUED).then(() => setTyped(undefined))}>
          <TextField label={t("Group name")} required maxLength={NAME_LEN_MAX} value={name} onChange={({ target }) => setTyped(target.value)} />
          <Button type="submit">{t("Rename")}</Button>
        </Form>
      )}
      {may(chat, conv, "addMembers") && (
        <Form className="inline-form" action={t("add the people")} submit={add}>
          {people.element}
          <Button type="submit">{t("Add")}</Button>
        </Form>
      )}
      <WaitingBar place={conv} />
      <MemberList conv={conv} />
      {group && may(chat, conv, "leave") && (
        <div className="buttons">
          <Button className="danger" onClick={() => show(<Confirm question={t("Leave this group?")} yes={t("Leave")} onYes={leave}>{afterLeaving.join(" ")}</Confirm>)}>{t("Leave group")}</Button>
        </div>
      )}
    </>
  );
}

export function MembersDialog({ conv, onLeave }: MembersProps): ReactElement {
  const [{ t }, name, dialog] = [useUi(), useShownConversation(conv)?.name, useRef<HTMLDialogElement>(null)];
  const leave = (): void => {
    dialog.current?.close();
    onLeave?.();
  };
  return <Dialog ref={dialog} title={name ?? t("Group")}><Members conv={conv} onLeave={leave} /></Dialog>;
}

export function NewGroupDialog({ onCreated }: { onCreated: (conv: string) => void }): ReactElement {
  const [{ changes }, { t, notify }, dialog, [name, setName]] = [useModels(), useUi(), useRef<HTMLDialogElement>(null), useState("")];
  const people = usePeopleField(t("Members"));
  const create = async (): Promise<void> => {
    const users = people.take();
    if (users === undefined) return;
    const conv = await changes.createGroup(name.trim(), users);
    dialog.current?.close();
    if (conv === undefined) notify(t("The group will be created as soon as the server can be reached."));
    else onCreated(conv);
  };
  return (
    <Dialog ref={dialog} title={t("New group")}>
      <Form action={t("create the group")} submit={create}>
        <TextField label={t("Group name")} data-autofocus required maxLength={NAME_LEN_MAX} value={name} onChange={({ target }) => setName(target.value)} />
        {people.element}
        <div className="buttons"><Button type="submit" className="primary">{t("Create group")}</Button></div>
      </Form>
    </Dialog>
  );
}

function MemberList({ conv }: { conv: string }): ReactElement {
  const [chat, { t, nameOf }, { members, error }, isLive, [typed, setTyped]] = [useChat(), useReading(), useRoster(conv), useIsLive(), useState("")];
  const [query, all] = [typed.trim(), (members ?? []).map((member) => ({ ...member, name: nameOf(member.user) }))];
  const found = query === "" ? all : bestFirst(query, all);
  // Members with the same name are told apart by their IDs.
  const [seen, shared] = [new Set<string>(), new Set<string>()];
  for (const { name } of all) (seen.has(name) ? shared : seen).add(name);
  const status = (): string => {
    if (!may(chat, conv, "listMembers")) return t("Only admins can see who is in this group.");
    if (error !== undefined) return describeFailure(t("load the members"), error, t);
    if (members === undefined) return isLive ? t("Loading members…") : t("The members appear when you are connected.");
    if (found.length > SHOWN_MAX) return t("{count} more. Type a name to find them.", { count: found.length - SHOWN_MAX });
    return found.length === 0 ? t("No member has this name.") : "";
  };
  return (
    <div className="members">
      {(all.length > GLANCE_LEN_MAX || typed !== "") && <TextField placeholder={t("Find a member")} aria-label={t("Find a member")} value={typed} onChange={({ target }) => setTyped(target.value)} />}
      <ul aria-label={t("Members of the group")}>
        {found.slice(0, SHOWN_MAX).map(({ user, name, role }) => (
          <li key={user}>
            <Avatar place={directWith(user)} />
            <span className="title" title={user}>
              <span dir="auto">{user === chat.user ? t("{name} (you)", { name }) : name}</span>
              {shared.has(name) && <span className="hint" dir="auto">{user}</span>}
            </span>
            <span className="role">{role === "owner" ? t("Owner") : role === "admin" && t("Admin")}</span>
            {outranks(chat, conv, { user, role }) && <MemberActions conv={conv} user={user} role={role} name={name} />}
          </li>
        ))}
      </ul>
      <p className="hint" role="status">{status()}</p>
    </div>
  );
}

function MemberActions({ conv, user, role, name }: { conv: string; name: string } & Member): ReactElement {
  const [models, { t, show, queue }] = [useModels(), useUi()];
  const open = (opener: HTMLElement): void => {
    const [{ chat }, roster] = [models, models.roster(conv)];
    const [isOwner, setRole] = [chat.role(conv) === "owner", (role: Member["role"]) => () => queue(chat.changeRole(conv, user, role, QUEUED))];
    const transfer = (
      <Confirm question={t("Make {name} the owner?", { name })} yes={t("Make owner")} onYes={setRole("owner")}>
        {t("You become an admin. Only the new owner can transfer the group back to you.")}
      </Confirm>
    );
    const remove = (
      <Confirm question={t("Remove {name} from the group?", { name })} yes={t("Remove")} onYes={() => queue(chat.removeMembers(conv, [user], QUEUED))}>
        {t("They stop receiving its messages. An admin can add them again.")}
      </Confirm>
    );
    const items: MenuItems = [
      isOwner && (role === "admin" ? { label: t("Make an ordinary member"), choose: setRole("member") } : { label: t("Make admin"), choose: setRole("admin") }),
      isOwner && chat.features.includes("rename") && { label: t("Make owner"), choose: () => show(transfer) },
      { label: t("Remove from group"), danger: true, choose: () => show(remove) },
    ];
    const closeWhen = (close: () => void): Stop => roster.subscribe(() => roster.state.members?.some((member) => member.user === user && member.role === role) || close());
    show(<Menu label={name} opener={opener} items={items} closeWhen={closeWhen} />);
  };
  return <IconButton icon="more" label={t("Actions for {name}", { name })} aria-haspopup="menu" onClick={({ currentTarget }) => open(currentTarget)} />;
}
