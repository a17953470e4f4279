/** The first screen: the conversation list, and the account's menu. */
import type { Audience } from "chatcells";
import { useChat } from "chatcells/react";
import { ConnectionBar, ConversationList, IconButton, QUEUED, useNames, useUi } from "chatcells/react-native";
import type { ReactElement } from "react";
import type { Account } from "../account";
import { GlyphButton } from "../icons";
import type { Navigation } from "../routes";
import type { Session } from "../session";
import { useSignOut } from "../sign-out";
import { Screen } from "./screen";

const AUDIENCES: Record<Audience, string> = { everybody: "Everyone", contacts: "People I chat with", nobody: "No one" };

export function ChatsScreen({ session, account, navigation }: { session: Session; account: Account; navigation: Navigation }): ReactElement {
  const [chat, { showSheet }, nameOf] = [useChat(), useUi(), useNames()];
  const confirmSignOut = useSignOut(session);
  const choosePresence = (): void => {
    const actions = (Object.keys(AUDIENCES) as Audience[]).map((to) => ({ label: AUDIENCES[to], run: () => chat.showPresence(to, QUEUED) }));
    showSheet({ title: `Who sees when you are online: ${AUDIENCES[chat.visibleTo]}`, actions });
  };
  const listBlocked = (): void => {
    const actions = chat.blockedUsers().map((user) => ({ label: `Unblock ${user}`, run: () => chat.block(user, false, QUEUED) }));
    showSheet({ title: actions.length > 0 ? "Blocked users" : "You have blocked no one.", actions });
  };
  const openMenu = (): void => {
    const actions = [
      chat.features.includes("views") && { label: "Mark all as read", run: () => chat.markAllRead(QUEUED) },
      { label: "Online status", run: choosePresence },
      { label: "Blocked users", run: listBlocked },
      { label: "Sign out", isDestructive: true, run: confirmSignOut },
    ];
    showSheet({ title: `${nameOf(account.user)} at ${account.server}`, actions });
  };
  const actions = (
    <>
      <GlyphButton glyph="search" label="Search" onPress={() => navigation.push({ screen: "search" })} />
      <GlyphButton glyph="create-outline" label="New chat" onPress={() => navigation.push({ screen: "new-chat" })} />
      <IconButton icon="more" label="Account" onPress={openMenu} />
    </>
  );
  return (
    <Screen title="Chats" actions={actions}>
      <ConnectionBar />
      <ConversationList onOpen={navigation.open} />
    </Screen>
  );
}
