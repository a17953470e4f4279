/** The user's conversations, with filters. A long press on one opens its menu. */
import { memo, type ReactElement, useState } from "react";
import { FlatList, Pressable, StyleSheet, View } from "react-native";
import type { ClientConversation } from "../client/types.ts";
import { useChat, useChatList, usePresence, useTyping } from "../react/index.ts";
import { faceOf, placeOf } from "../ui/place.ts";
import { Avatar, PlainAvatar } from "./avatar.tsx";
import { useUi } from "./context.ts";
import { Hint, Label, LoadStatus } from "./controls.tsx";
import { conversationActions } from "./conversation-menu.ts";
import { ConversationRow } from "./conversation-row.tsx";
import { useFill, useIsLive, useVoice } from "./hooks.ts";
import type { Preview } from "./preview.ts";
import { WaitingChanges } from "./waiting-changes.tsx";
import { titleOf } from "./words.ts";

const FILTERS = ["all", "unread", "groups", "archived"] as const;

type Filter = (typeof FILTERS)[number];

/** In screens. Each mounted row watches a user's presence, and a client watches at most 200. */
const WINDOW_SIZE = 5;

export interface ConversationListProps {
  /** Receives `user:NAME`, or a group's ID. */
  readonly onOpen: (conv: string) => void;
}

export function ConversationList({ onOpen }: ConversationListProps): ReactElement {
  const [[{ chats, archived, archivedUnread, archivedMentions, isComplete, error }, list], { strings }, isLive] = [useChatList(), useUi(), useIsLive()];
  const [filter, setFilter] = useState<Filter>("all");
  const choose = (next: Filter): void => {
    setFilter(next);
    list.setFilter({ isUnreadOnly: next === "unread" });
  };
  const isLoading = isLive && !isComplete;
  return (
    <View style={styles.fill}>
      <Filters chosen={filter} onChoose={choose} archivedNote={[archivedMentions > 0 && "@", archivedUnread].filter(Boolean).join(" ")} />
      <FlatList
        {...useFill(() => list.loadMore(), isLoading && error === undefined)}
        key={filter}
        data={filter === "archived" ? archived : chats.filter(({ kind }) => filter !== "groups" || kind === "group")}
        keyExtractor={placeOf}
        renderItem={({ item }) => <Row conversation={item} onOpen={onOpen} />}
        windowSize={WINDOW_SIZE}
        ListEmptyComponent={isLoading ? undefined : <Hint>{strings.noConversations}</Hint>}
        ListFooterComponent={<LoadStatus isLoading={isLoading} error={error} onRetry={() => choose(filter)} />}
      />
      <WaitingChanges />
    </View>
  );
}

/** The list while the client is loading, from the `onPreview` of `openNativeClient`. */
export function ConversationPreview({ preview, onOpen }: ConversationListProps & { preview: Preview }): ReactElement {
  const { strings } = useUi();
  const names = new Map(preview.names);
  const voice = { user: preview.user, strings, nameOf: (user: string) => names.get(user) ?? user };
  const row = (conversation: ClientConversation): ReactElement => {
    const avatar = <PlainAvatar place={faceOf(conversation)} name={voice.nameOf(conversation.with ?? conversation.other ?? "")} />;
    return <ConversationRow conversation={conversation} voice={voice} avatar={avatar} onPress={() => onOpen(placeOf(conversation))} />;
  };
  return (
    <View style={styles.fill}>
      <Filters chosen="all" />
      <FlatList data={preview.conversations} keyExtractor={placeOf} renderItem={({ item }) => row(item)} windowSize={WINDOW_SIZE} />
    </View>
  );
}

const Row = memo(function Row({ conversation, onOpen }: ConversationListProps & { conversation: ClientConversation }): ReactElement {
  const place = placeOf(conversation);
  const [chat, voice, { showSheet }, { users }, presence] = [useChat(), useVoice(), useUi(), useTyping(place), usePresence(conversation.with ?? conversation.other)];
  return (
    <ConversationRow
      conversation={conversation}
      voice={voice}
      typing={users}
      avatar={<Avatar place={faceOf(conversation)} isOnline={presence?.online} />}
      onPress={() => onOpen(place)}
      onLongPress={() => showSheet({ title: titleOf(conversation, voice), actions: conversationActions(chat, conversation, voice.strings) })}
    />
  );
});

/** `archivedNote` counts what is unread there. */
function Filters({ chosen, onChoose, archivedNote }: { chosen: Filter; archivedNote?: string; onChoose?: (filter: Filter) => void }): ReactElement {
  const { theme, strings } = useUi();
  return (
    <View role="tablist" style={styles.filters}>
      {FILTERS.map((filter) => (
        <Pressable
          key={filter}
          role="tab"
          aria-selected={filter === chosen}
          disabled={!onChoose}
          hitSlop={6}
          onPress={() => onChoose?.(filter)}
          style={[styles.filter, { backgroundColor: filter === chosen ? theme.accent : theme.field }]}
        >
          <Label scale={0.88} bold color={filter === chosen ? theme.onAccent : theme.muted}>
            {filter === "archived" && archivedNote ? `${strings.filters[filter]} ${archivedNote}` : strings.filters[filter]}
          </Label>
        </Pressable>
      ))}
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  filters: { flexDirection: "row", flexWrap: "wrap", gap: 6, paddingHorizontal: 16, paddingVertical: 8 },
  filter: { minHeight: 34, paddingHorizontal: 12, borderRadius: 17, justifyContent: "center" },
});
