/** The list and the open conversation side by side, or one of them where there is no room for both. */
import { type ReactElement, type ReactNode, useEffect, useRef, useState, useSyncExternalStore } from "react";
import type { Audience } from "../client/types.ts";
import { useBlockedUsers, useChat, useWaitingChanges } from "../react/index.ts";
import { directWith, OWN_MENTIONS, phrase, QUEUED } from "../ui/index.ts";
import { ChatView, usePlace } from "./chat-view.tsx";
import { classes, useReading, useUi } from "./context.ts";
import { Button, Heading, IconButton, Main } from "./controls.tsx";
import { ConversationList, type ConversationListHandle } from "./conversation-list.tsx";
import { Dialog } from "./dialog.tsx";
import { NewGroupDialog } from "./members.tsx";
import { Menu, type MenuItems } from "./menu.tsx";
import { Avatar, PersonLine } from "./people.tsx";
import { isVisible } from "./scroller.tsx";

/** As in the style sheet. */
const NARROW = "(width < 45rem)";
const AUDIENCES: Record<Audience, string> = { everybody: phrase("Everybody"), contacts: phrase("People I chat with"), nobody: phrase("Nobody") };

export interface MessengerProps {
  /** With `onNavigate`, the application decides which conversation is open, for example by its address. */
  readonly open?: string | undefined;
  readonly onNavigate?: ((conv: string | undefined) => void) | undefined;
  /** Returns the application's own items for the end of the menu above the list, such as "Sign out". */
  readonly menuItems?: (() => MenuItems) | undefined;
}

export function Messenger({ open, onNavigate, menuItems }: MessengerProps): ReactElement {
  const [{ t, isPage, renderEmpty }, [own, setOwn]] = [useUi(), useState(open)];
  const [hit, setHit] = useState<{ conv: string; cseq: number }>();
  const [place, navigate] = [usePlace(onNavigate ? open : own), onNavigate ?? setOwn];
  /** `search` is set while the results stay: `conv` was opened from them, or the field is to get the focus when it appears. */
  const [list, side, search] = [useRef<ConversationListHandle>(null), useRef<HTMLDivElement>(null), useRef<{ conv?: string; wantsFocus?: boolean }>(undefined)];
  useEffect(() => {
    if (place !== undefined && place !== search.current?.conv) search.current = undefined;
    if (search.current === undefined) list.current?.find("");
    else if (search.current.wantsFocus) list.current?.focus();
    setHit((hit) => (hit?.conv === place ? hit : undefined));
  }, [place, list, search]);
  const onOpen = (conv: string, cseq?: number): void => {
    search.current = cseq === undefined ? undefined : { conv };
    setHit(cseq === undefined ? undefined : { conv, cseq });
    if (cseq === undefined) list.current?.find("");
    navigate(conv);
  };
  const find = (text: string, scope?: string): void => {
    list.current?.find(text, scope);
    list.current?.focus();
    if (isVisible(side.current)) return;
    search.current = { wantsFocus: true };
    navigate(undefined);
  };
  // A narrow page shows the list alone, so it is the main content there.
  const isNarrow = useSyncExternalStore(watchWidth, () => matchMedia(NARROW).matches, () => false);
  return (
    <div className={classes({ app: true, "in-conversation": place !== undefined })}>
      <section ref={side} className="side" role={isPage && isNarrow ? "main" : "navigation"} aria-label={t("Chats")}>
        <ListHeader onOpen={onOpen} onFind={find} menuItems={menuItems} />
        <ConversationList ref={list} current={place} onOpen={onOpen} />
      </section>
      <div className="main">
        {place === undefined ? (
          <Main className="conversation" aria-label={t("Welcome")}>
            <div className="empty">
              <h2>{t("Pick a chat, or start one")}</h2>
              <p>{t("Type any name above the list. You can write to users who have not signed in yet.")}</p>
              {renderEmpty?.("welcome")}
            </div>
          </Main>
        ) : (
          <ChatView conv={place} reveal={hit?.conv === place ? hit : undefined} onBack={() => navigate(undefined)} onSearch={() => find("", place)} />
        )}
      </div>
    </div>
  );
}

function ListHeader({ onOpen, onFind, menuItems }: { onOpen: (conv: string) => void; onFind: (text: string) => void } & Pick<MessengerProps, "menuItems">): ReactElement {
  const [chat, { t, show, queue }, { user = "", nameOf }] = [useChat(), useUi(), useReading()];
  const openMenu = (opener: HTMLElement): void => {
    const [hasViews, visibility] = [chat.features.includes("views"), t("Who sees when I am online")];
    const audiences = (Object.keys(AUDIENCES) as Audience[]).map((to) => ({ label: t(AUDIENCES[to]), checked: to === chat.visibleTo, choose: () => queue(chat.showPresence(to, QUEUED)) }));
    const items: MenuItems = [
      chat.features.includes("search") && { label: t("Mentions of me"), choose: () => onFind(OWN_MENTIONS) },
      hasViews && { label: t("Mark all as read"), choose: () => queue(chat.markAllRead(QUEUED)) },
      hasViews && { label: t("Blocked users"), choose: () => show(<BlockedUsers />) },
      { label: visibility, choose: () => show(<Menu label={visibility} opener={opener} items={audiences} />) },
    ];
    show(<Menu label={t("More")} opener={opener} items={[...items, ...(menuItems?.() ?? [])]} />);
  };
  // Others need the ID to start a chat, so it is the name's tooltip.
  return (
    <div className="bar">
      <Avatar place={directWith(user)} />
      <div className="title"><Heading title={user}>{nameOf(user)}</Heading></div>
      <IconButton icon="newGroup" label={t("New group")} onClick={() => show(<NewGroupDialog onCreated={onOpen} />)} />
      <IconButton icon="more" label={t("More")} aria-haspopup="menu" onClick={({ currentTarget }) => openMenu(currentTarget)} />
    </div>
  );
}

function BlockedUsers(): ReactElement {
  const [chat, { t, queue }, { nameOf }, users, [{ waiting }]] = [useChat(), useUi(), useReading(), useBlockedUsers(), useWaitingChanges()];
  const action = (user: string): ReactNode => {
    if (waiting.some(({ command }) => command.t === "unblock" && command["user"] === user)) return <span className="role">{t("Unblocking…")}</span>;
    const unblock = ({ detail, currentTarget }: { detail: number; currentTarget: Element }): void => {
      // The second click of a double click would hit the row that has moved up.
      if (detail > 1) return;
      currentTarget.closest("dialog")?.querySelector("button")?.focus();
      queue(chat.block(user, false, QUEUED));
    };
    return <Button aria-label={t("Unblock {name}", { name: nameOf(user) })} onClick={unblock}>{t("Unblock")}</Button>;
  };
  return (
    <Dialog title={t("Blocked users")}>
      <p className="hint" role="status">{users.length === 0 ? t("You have not blocked anybody.") : t("They cannot send you direct messages.")}</p>
      <div className="members">
        <ul aria-label={t("Blocked users")}>{users.map((user) => <li key={user}><PersonLine person={{ user, name: nameOf(user) }} />{action(user)}</li>)}</ul>
      </div>
    </Dialog>
  );
}

function watchWidth(changed: () => void): () => void {
  const narrow = matchMedia(NARROW);
  narrow.addEventListener("change", changed);
  return () => narrow.removeEventListener("change", changed);
}
