/** A conversation's messages, the newest at the bottom. It loads older ones on the way up, and marks what the user has seen as read. */
import { type ReactElement, useCallback, useEffect, useMemo, useRef, useState } from "react";
import { FlatList, StyleSheet, View } from "react-native";
import { useChat, useConversation, useMessages, useNotices } from "../react/index.ts";
import { arrange, type Row } from "../ui/arrange.ts";
import { useUi } from "./context.ts";
import { Hint, IconButton } from "./controls.tsx";
import { useIsActive, usePager } from "./hooks.ts";
import type { MessageHandlers } from "./message-menu.tsx";
import { renderRow } from "./message-row.tsx";
import { PagerStatus } from "./pager-status.tsx";

/** Within this distance from the end, the user sees the newest message, and the list follows new ones. */
const NEAR_END = 80;
/** In screens: how much is mounted, and how early the next page is requested. */
const WINDOW_SIZE = 7;
const LOAD_AHEAD = 2;
/** A shorter list may not be scrollable, so it loads more by itself. */
const MESSAGES_MIN = 30;
const KEEP_POSITION = { minIndexForVisible: 0, autoscrollToTopThreshold: NEAR_END };

export interface MessageListProps extends MessageHandlers {
  /** `user:NAME`, or a conversation's ID. */
  readonly conv: string;
}

export function MessageList(props: MessageListProps): ReactElement {
  return <List key={props.conv} {...props} />;
}

function List({ conv, onReply, onEdit, onOpenThread }: MessageListProps): ReactElement {
  const [chat, { theme, strings }, conversation, notices, isActive] = [useChat(), useUi(), useConversation(conv), useNotices(conv), useIsActive()];
  const { messages, loadOlder, markRead } = useMessages(conv);
  const list = useRef<FlatList<Row>>(null);
  const [isAtEnd, setAtEnd] = useState(true);
  const [newFrom] = useState(conversation?.unread ? conversation.read + 1 : undefined);
  const [skips, setSkips] = useState(0);
  // After a snapshot or a skip, the list has only its newest messages again.
  useEffect(() => chat.listen(({ kind }) => (kind === "skipped" || kind === "connection") && setSkips((count) => count + 1)), [chat]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new function restarts the pager
  const pager = usePager(useCallback(() => loadOlder(), [loadOlder, skips]));
  const { loadMore, error, state } = pager;
  const isShort = messages.length < MESSAGES_MIN;
  useEffect(() => void (isShort && error === undefined && loadMore()), [isShort, error, loadMore]);

  const head = conversation?.head;
  useEffect(() => void (isActive && isAtEnd && head !== undefined && markRead(head)), [isActive, isAtEnd, head, markRead]);

  const toEnd = useCallback(() => list.current?.scrollToOffset({ offset: 0, animated: false }), []);
  const newest = messages.at(-1);
  const written = newest?.state === "sending" ? newest.mid : undefined;
  useEffect(() => void (written && toEnd()), [written, toEnd]);

  const rows = useMemo(() => arrange(messages, 0, messages.length, { newFrom, notices, ...(state === "done" && { start: 0 }) }).reverse(), [messages, newFrom, notices, state]);
  const context = { conv, isInGroup: conversation?.kind === "group", quotable: messages, onReply, onEdit, onOpenThread };
  return (
    <View style={[styles.fill, { backgroundColor: theme.canvas }]}>
      {rows.length === 0 && state === "done" && <Hint>{strings.noMessages}</Hint>}
      <FlatList
        ref={list}
        inverted
        role="log"
        aria-label={strings.messages}
        tabIndex={0}
        data={rows}
        keyExtractor={({ key }) => key}
        renderItem={({ item }) => renderRow(item, context)}
        initialNumToRender={20}
        windowSize={WINDOW_SIZE}
        maintainVisibleContentPosition={KEEP_POSITION}
        keyboardShouldPersistTaps="handled"
        onScroll={({ nativeEvent }) => setAtEnd(nativeEvent.contentOffset.y < NEAR_END)}
        scrollEventThrottle={32}
        onEndReached={loadMore}
        onEndReachedThreshold={LOAD_AHEAD}
        contentContainerStyle={styles.content}
        ListFooterComponent={<PagerStatus pager={pager} />}
      />
      {!isAtEnd && (
        <View style={styles.latest}>
          <IconButton icon="down" isFilled label={strings.latest} onPress={toEnd} />
        </View>
      )}
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  content: { paddingVertical: 8 },
  latest: { position: "absolute", end: 12, bottom: 12 },
});
