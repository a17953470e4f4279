/** The signed-in page: the components' messenger, with the address as its router, and with notifications, a profile editor and a sign-out. */
import type { ChatClient } from "chatcells";
import { ChatProvider, useChat, useModels, useNames, useUnread } from "chatcells/react";
import { ChatUi, ConnectionBar, type MenuItems, Messenger, useUi } from "chatcells/react-dom";
import { directWith, userOf } from "chatcells/ui";
import { type ReactElement, type ReactNode, useEffect, useState, useSyncExternalStore } from "react";
import { pageElsewhere } from "./gateways.ts";
import type { Identity } from "./identity.ts";
import { followMessages, notificationItem } from "./notifications.ts";
import { currentPlace, followPlace, hrefOf, navigate } from "./place.ts";
import { ProfileEditor } from "./profile-editor.tsx";
import { After } from "./screens.tsx";

/** The page speaks English. Users who prefer another language mostly also prefer 24 hours, and the day before the month. */
const LOCALE = navigator.languages.find((language) => language.startsWith("en")) ?? "en-GB";
/** A replica that merely restarts is back by then. */
const ELSEWHERE_AFTER_MS = 7_000;

interface AppProps {
  readonly chat: ChatClient;
  readonly identity: Identity;
  /** Resolves to the dialog. */
  readonly askToSignOut: () => Promise<ReactElement>;
}

export function App(props: AppProps): ReactElement {
  return (
    <ChatProvider client={props.chat}>
      <ChatUi isPage locale={LOCALE} hrefOf={hrefOf} renderEmpty={props.identity.isLocal ? renderHint : undefined}>
        <ConnectionBar><After ms={ELSEWHERE_AFTER_MS}><Elsewhere /></After></ConnectionBar>
        <Title user={props.identity.user} />
        <Chats {...props} />
      </ChatUi>
    </ChatProvider>
  );
}

function Chats({ chat, identity: { user, isLocal, editsProfile }, askToSignOut }: AppProps): ReactElement {
  const [models, ui, place] = [useModels(), useUi(), useSyncExternalStore(followPlace, currentPlace)];
  useEffect(() => followMessages(models), [models]);
  const editProfile = async (): Promise<void> => ui.show(<ProfileEditor profile={(await chat.profiles([user]))[0] ?? { user, rev: 0 }} />);
  const menuItems = (): MenuItems => [
    chat.features.includes("profiles") && editsProfile() && { label: "Edit profile", choose: () => void ui.attempt("load your profile", editProfile()) },
    notificationItem(chat, ui),
    isLocal && { label: "Use another name", choose: () => location.assign("./") },
    { label: "Sign out", choose: () => void ui.attempt("sign out", askToSignOut().then(ui.show)) },
  ];
  return <Messenger open={place} onNavigate={navigate} menuItems={menuItems} />;
}

/** With the name, because there may be windows of several users. */
function Title({ user }: { user: string }): undefined {
  const [unread, { nameOf }] = [useUnread(), useNames()];
  useEffect(() => {
    document.title = `${unread > 0 ? `(${unread}) ` : ""}${nameOf(user)} · Chatcells`;
  }, [unread, nameOf, user]);
}

/** The outbox and the drafts belong to this address, so moving to another one is the user's choice. */
function Elsewhere(): ReactNode {
  const [href, setHref] = useState<string>();
  useEffect(() => void pageElsewhere().then(setHref), []);
  return href && <a className="button" href={href} target="_blank" rel="noopener">Continue at {new URL(href).host}</a>;
}

function renderHint(where: "list" | "welcome" | "chat", conv?: string): ReactElement {
  return <Hint other={where === "chat" ? (userOf(conv ?? "") ?? "") : undefined} />;
}

/** For trying a development cluster alone. `other` is the user of the open chat, and empty in a group. */
function Hint({ other }: { other: string | undefined }): ReactNode {
  const { user = "" } = useChat();
  const partner = user === "bob" ? "alice" : "bob";
  if (other === undefined) return <a className="button" href={hrefOf(directWith(partner))}>Write to {partner}</a>;
  if (other === "" || other === user) return undefined;
  return (
    <>
      <p>To see it arrive, open this page in another window under another name.</p>
      <a className="button" href={`?user=${encodeURIComponent(other)}${hrefOf(directWith(user))}`} target="_blank" rel="noopener">Open a window as {other}</a>
    </>
  );
}
