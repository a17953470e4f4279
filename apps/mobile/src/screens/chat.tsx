/** The screens that show messages: a conversation, a thread and the search. */
import type { ClientConversation } from "chatcells";
import { useChat, useShownConversation } from "chatcells/react";
import { ChatView, ConversationTitle, conversationActions, IconButton, MessageSearch, QUEUED, Thread, useUi } from "chatcells/react-native";
import { duration, may, otherOf, placeOf } from "chatcells/ui";
import { type ReactElement, useCallback } from "react";
import { SOURCES } from "../pickers";
import type { Navigation } from "../routes";
import { renderRecorder } from "../voice";
import { Screen } from "./screen";

const TIMERS_MS = [0, 5000, 300_000, 3_600_000, 86_400_000, 604_800_000];

interface Props {
  readonly conv: string;
  readonly navigation: Navigation;
}

export function ChatScreen({ conv, cseq, isCovered, navigation }: Props & { cseq?: number; isCovered: boolean }): ReactElement {
  const conversation = useShownConversation(conv);
  const openThread = useCallback((cseq: number) => navigation.push({ screen: "thread", conv, cseq }), [navigation, conv]);
  // A notification or a link can name a room, or a chat that is not listed yet.
  return (
    <Screen title={conversation ? <ConversationTitle conv={conv} /> : "Chat"} onBack={navigation.back} actions={conversation && <Options conversation={conversation} navigation={navigation} />}>
      <ChatView conv={conv} cseq={cseq} isCovered={isCovered} onOpenThread={openThread} sources={SOURCES} renderIdle={renderRecorder} />
    </Screen>
  );
}

function Options({ conversation, navigation }: { conversation: ClientConversation; navigation: Navigation }): ReactElement {
  const [chat, { strings, showSheet }, conv] = [useChat(), useUi(), placeOf(conversation)];
  const { kind, blocked, timer } = conversation;
  const other = otherOf(chat, conv);
  const nameOf = (ms: number): string => (ms === 0 ? "Off" : duration(ms));
  const timers = TIMERS_MS.map((ms) => ({ label: nameOf(ms), run: () => chat.setTimer(conv, ms, QUEUED) }));
  const actions = [
    kind === "group" && { label: "Members", run: () => navigation.push({ screen: "group", conv }) },
    { label: "Search this chat", run: () => navigation.push({ screen: "search", conv }) },
    may(chat, conv, "setTimer") && { label: "Disappearing messages", run: () => showSheet({ title: `Disappearing messages: ${nameOf(timer?.ms ?? 0)}`, actions: timers }) },
    ...conversationActions(chat, conversation, strings),
    other !== undefined && other !== chat.user && !blocked && { label: "Block", isDestructive: true, run: () => chat.block(other, true, QUEUED) },
  ];
  return <IconButton icon="more" label="Chat options" onPress={() => showSheet({ title: "Chat options", actions })} />;
}

export function ThreadScreen({ conv, cseq, navigation }: Props & { cseq: number }): ReactElement {
  return (
    <Screen title="Thread" onBack={navigation.back}>
      <Thread conv={conv} root={cseq} sources={SOURCES} renderIdle={renderRecorder} />
    </Screen>
  );
}

export function SearchScreen({ conv, navigation }: { conv?: string; navigation: Navigation }): ReactElement {
  return (
    <Screen title={conv === undefined ? "Search" : "Search this chat"} onBack={navigation.back}>
      <MessageSearch conv={conv} onOpen={({ conv, cseq }) => navigation.push({ screen: "chat", conv, cseq })} />
    </Screen>
  );
}
