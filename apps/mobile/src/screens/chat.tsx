/** The screens that show messages: a conversation, a thread, the search, and the place of a search result. */
import { useChat, useConversation } from "chatcells/react";
import { Button, ChatView, ConversationTitle, conversationActions, Excerpt, Hint, IconButton, MessageSearch, QUEUED, Thread, useUi } from "chatcells/react-native";
import { duration, may, otherOf, placeOf } from "chatcells/ui";
import { type ReactElement, useCallback, useEffect, useState } from "react";
import { SOURCES } from "../pickers";
import type { Navigation } from "../routes";
import { renderRecorder } from "../voice";
import { Screen } from "./screen";

const TIMERS_MS = [0, 5000, 300_000, 3_600_000, 86_400_000, 604_800_000];

interface Props {
  readonly conv: string;
  readonly navigation: Navigation;
}

export function ChatScreen({ conv, navigation }: Props): ReactElement {
  const [chat, { strings, showSheet, attempt }, conversation] = [useChat(), useUi(), useConversation(conv)];
  // A direct chat with a key is not listed until its first message.
  const [isNew, setNew] = useState(false);
  useEffect(() => void (conversation && setNew(false)), [conversation]);
  // A notification or a link can name one that is not listed yet.
  useEffect(() => void (chat.conversation(conv) || attempt(chat.loadOlder(conv).then(() => setNew(!chat.conversation(conv))))), [chat, conv, attempt]);
  const openThread = useCallback((cseq: number) => navigation.push({ screen: "thread", conv, cseq }), [navigation, conv]);
  if (!conversation) {
    return (
      <Screen title="Chat" onBack={navigation.back}>
        {isNew ? <ChatView conv={conv} sources={SOURCES} renderIdle={renderRecorder} /> : <Hint>This chat is not available.</Hint>}
      </Screen>
    );
  }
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
  const menu = <IconButton icon="more" label="Chat options" onPress={() => showSheet({ title: "Chat options", actions })} />;
  return (
    <Screen title={<ConversationTitle conv={conv} />} onBack={navigation.back} actions={menu}>
      <ChatView conv={placeOf(conversation)} onOpenThread={openThread} sources={SOURCES} renderIdle={renderRecorder} />
    </Screen>
  );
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
      <MessageSearch conv={conv} onOpen={({ conv, cseq }) => navigation.push({ screen: "excerpt", conv, cseq })} />
    </Screen>
  );
}

export function ExcerptScreen({ conv, cseq, navigation }: Props & { cseq: number }): ReactElement {
  const openThread = useCallback((cseq: number) => navigation.push({ screen: "thread", conv, cseq }), [navigation, conv]);
  return (
    <Screen title={<ConversationTitle conv={conv} />} onBack={navigation.back}>
      <Excerpt conv={conv} cseq={cseq} onOpenThread={openThread} />
      <Button kind="plain" label="Open the chat" onPress={() => navigation.open(conv)} />
    </Screen>
  );
}
