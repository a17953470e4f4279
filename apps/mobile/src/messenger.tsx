/** The screens of a signed-in user, with the notifications and the badge. */
import { useChat, useConnection, useUnread } from "chatcells/react";
import { useUi } from "chatcells/react-native";
import { type ReactElement, type ReactNode, useEffect } from "react";
import { BackHandler, Keyboard, Platform, StyleSheet, View } from "react-native";
import type { Account } from "./account";
import { setBadge, startPush, watchTaps } from "./notifications";
import { keyOf, type Navigation, type Route } from "./routes";
import { ChatScreen, SearchScreen, ThreadScreen } from "./screens/chat";
import { ChatsScreen } from "./screens/chats";
import { GroupScreen } from "./screens/group";
import { AddMembersScreen, NewChatScreen, NewGroupScreen } from "./screens/people";
import { SignIn } from "./screens/sign-in";
import type { Session } from "./session";

interface Props {
  readonly session: Session;
  readonly account: Account;
  readonly stack: readonly Route[];
  readonly navigation: Navigation;
}

export function Messenger({ session, account, stack, navigation }: Props): ReactElement {
  const [chat, connection, unread, { attempt }] = [useChat(), useConnection(), useUnread(), useUi()];
  // Until the client has caught up, the count is the stored one. On Android, a badge of 0 cancels all notifications.
  const badge = connection.state === "live" ? unread : undefined;
  useEffect(() => void (badge !== undefined && attempt(setBadge(badge))), [badge, attempt]);
  // A cluster without a push provider refuses it at every start, and the user can do nothing about that.
  useEffect(() => startPush(chat, (error) => console.warn("failed to register for notifications:", error)), [chat]);
  useEffect(() => watchTaps(account.user, navigation.open), [account, navigation]);
  const depth = stack.length;
  useEffect(() => {
    if (depth === 0 || Platform.OS !== "android") return;
    const back = BackHandler.addEventListener("hardwareBackPress", () => {
      navigation.back();
      return true;
    });
    return () => back.remove();
  }, [depth, navigation]);
  useEffect(() => void (depth === 0 && Keyboard.dismiss()), [depth]);

  if (connection.state === "stopped" && (connection.why === "token" || connection.why === "closed")) {
    return <SignIn session={session} renewing={account} reason="Your sign-in has expired. Your messages are kept while you sign in again." />;
  }
  return (
    <>
      <Layer isTop={depth === 0}>
        <ChatsScreen session={session} account={account} navigation={navigation} />
      </Layer>
      {stack.map((route, at) => (
        <Layer key={keyOf(route)} isTop={at === depth - 1}>
          {screenOf(route, navigation, at < depth - 1)}
        </Layer>
      ))}
    </>
  );
}

function Layer({ isTop, children }: { isTop: boolean; children: ReactNode }): ReactElement {
  return (
    <View aria-hidden={!isTop} {...(Platform.OS === "web" && { inert: !isTop })} style={[StyleSheet.absoluteFill, !isTop && { opacity: 0, pointerEvents: "none" }]}>
      {children}
    </View>
  );
}

function screenOf(route: Route, navigation: Navigation, isCovered: boolean): ReactElement {
  switch (route.screen) {
    case "chat":
      return <ChatScreen {...route} navigation={navigation} isCovered={isCovered} />;
    case "thread":
      return <ThreadScreen {...route} navigation={navigation} />;
    case "search":
      return <SearchScreen {...route} navigation={navigation} />;
    case "group":
      return <GroupScreen {...route} navigation={navigation} />;
    case "add-members":
      return <AddMembersScreen {...route} navigation={navigation} />;
    case "new-chat":
      return <NewChatScreen navigation={navigation} />;
    case "new-group":
      return <NewGroupScreen navigation={navigation} />;
  }
}
