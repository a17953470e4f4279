/** The user's conversations, with filters. A long press on one opens its menu. */
import { memo, type ReactElement, useEffect, useMemo, useState } from "react";
import { FlatList, Pressable, StyleSheet, View } from "react-native";
import type { ClientConversation, ConversationQuery } from "../client/types.ts";
import { useChat, useConversations, usePresence, useTyping } from "../react/index.ts";
import { faceOf, placeOf } from "../ui/place.ts";
import { Avatar, PlainAvatar } from "./avatar.tsx";
import { useUi } from "./context.ts";
import { Hint, Label } from "./controls.tsx";
import { conversationActions } from "./conversation-menu.ts";
import { ConversationRow } from "./conversation-row.tsx";
import { usePager, useVoice } from "./hooks.ts";
import { PagerStatus } from "./pager-status.tsx";
import type { Preview } from "./preview.ts";
import { Unsent } from "./unsent.tsx";
import { titleOf } from "./words.ts";

/** `query` finds the matches that are not loaded yet. */
const FILTERS = {
  all: { keeps: (one) => !one.archived },
  unread: { keeps: (one) => !one.archived && (one.unread > 0 || !!one.marked), query: { unread: true, archived: false } },
  groups: { keeps: (one) => !one.archived && one.kind === "group", query: { kind: "group", archived: false } },
  archived: { keeps: (one) => !!one.archived, query: { archived: true } },
} satisfies Record<string, { keeps: (conversation: ClientConversation) => boolean; query?: ConversationQuery }>;

type Filter = keyof typeof FILTERS;

/** In screens. Each mounted row watches a user's presence, and a client watches at most 200. */
const WINDOW_SIZE = 5;
/** A shorter list cannot be scrolled to its end, so it loads more by itself. */
const ROWS_MIN = 20;

export interface ConversationListProps {
  /** Receives `user:NAME`, or a group's ID. */
  readonly onOpen: (conv: string) => void;
}

export function ConversationList({ onOpen }: ConversationListProps): ReactElement {
  const [chat, all, { strings }] = [useChat(), useConversations(), useUi()];
  const [filter, setFilter] = useState<Filter>("all");
  const shown = useMemo(() => all.filter(FILTERS[filter].keeps), [all, filter]);
  const load = useMemo(() => {
    let cursor: string | undefined;
    return async (): Promise<boolean> => {
      if (filter === "all" || !chat.features.includes("views")) return chat.loadConversations();
      cursor = (await chat.findConversations({ ...FILTERS[filter].query, cursor, limit: 50 })).next ?? undefined;
      return cursor !== undefined;
    };
  }, [chat, filter]);
  const pager = usePager(load);
  const { loadMore, error } = pager;
  const isShort = shown.length < ROWS_MIN;
  useEffect(() => void (isShort && error === undefined && loadMore()), [isShort, error, loadMore]);
  return (
    <View style={styles.fill}>
      <Filters chosen={filter} onChoose={setFilter} />
      <FlatList
        key={filter}
        data={shown}
        keyExtractor={placeOf}
        renderItem={({ item }) => <Row conversation={item} onOpen={onOpen} />}
        windowSize={WINDOW_SIZE}
        onEndReached={loadMore}
        ListEmptyComponent={pager.state === "loading" ? undefined : <Hint>{strings.noConversations}</Hint>}
        ListFooterComponent={<PagerStatus pager={pager} />}
      />
      <Unsent />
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

function Filters({ chosen, onChoose }: { chosen: Filter; onChoose?: (filter: Filter) => void }): ReactElement {
  const { theme, strings } = useUi();
  return (
    <View role="tablist" style={styles.filters}>
      {(Object.keys(FILTERS) as Filter[]).map((filter) => (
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
            {strings.filters[filter]}
          </Label>
        </Pressable>
      ))}
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  filters: { flexDirection: "row", flexWrap: "wrap", gap: 8, paddingHorizontal: 16, paddingVertical: 8 },
  filter: { minHeight: 34, paddingHorizontal: 14, borderRadius: 17, justifyContent: "center" },
});
