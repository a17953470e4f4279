/** A message with all its replies, and a composer that adds one. Offline, it shows those that are stored. */
import { type ReactElement, useCallback, useEffect, useMemo, useRef, useState } from "react";
import { FlatList, View } from "react-native";
import type { ClientMessage } from "../client/types.ts";
import { useChat, useConversation, useMessages } from "../react/index.ts";
import { arrange, type Row } from "../ui/arrange.ts";
import { Composer, type ComposerExtensions } from "./composer.tsx";
import { useUi } from "./context.ts";
import { Hint } from "./controls.tsx";
import { useFetched } from "./fetched.ts";
import { usePager } from "./hooks.ts";
import { renderRow } from "./message-row.tsx";
import { PagerStatus } from "./pager-status.tsx";

export interface ThreadProps extends ComposerExtensions {
  readonly conv: string;
  /** The `cseq` of the first message. */
  readonly root: number;
}

export function Thread(props: ThreadProps): ReactElement {
  return <Replies key={`${props.conv} ${props.root}`} {...props} />;
}

function Replies({ conv, root, ...extensions }: ThreadProps): ReactElement {
  const [chat, { theme, strings }, { messages: loaded }, conversation] = [useChat(), useUi(), useMessages(conv), useConversation(conv)];
  const [fetched, add] = useFetched(conv);
  const [editing, setEditing] = useState<ClientMessage>();
  const [isIncomplete, setIncomplete] = useState(false);
  const list = useRef<FlatList<Row>>(null);
  const load = useCallback(async (): Promise<boolean> => {
    const [first, replies] = await Promise.all([chat.loadMessage(conv, root), chat.thread(conv, root)]);
    add(first ? [first, ...replies] : replies);
    setIncomplete(!!replies.incomplete);
    return false;
  }, [chat, conv, root, add]);
  const pager = usePager(load);
  const { loadMore, error } = pager;
  useEffect(() => void (error === undefined && loadMore()), [error, loadMore]);

  const rows = useMemo(() => {
    const start = loaded[0]?.cseq ?? Infinity;
    const messages = [...fetched.filter(({ cseq = 0 }) => cseq < start), ...loaded.filter(({ cseq, re }) => cseq === root || re === root)];
    return arrange(messages, 0, messages.length, { root });
  }, [fetched, loaded, root]);
  const context = { conv, isInGroup: conversation?.kind === "group", marked: root, onEdit: setEditing };
  return (
    <View style={{ flex: 1, backgroundColor: theme.canvas }}>
      <FlatList
        ref={list}
        role="log"
        aria-label={strings.messages}
        tabIndex={0}
        data={rows}
        keyExtractor={({ key }) => key}
        renderItem={({ item }) => renderRow(item, context)}
        keyboardShouldPersistTaps="handled"
        onContentSizeChange={() => loaded.at(-1)?.state === "sending" && list.current?.scrollToEnd({ animated: false })}
        contentContainerStyle={{ paddingBottom: 8 }}
        ListFooterComponent={
          <>
            <PagerStatus pager={pager} />
            {isIncomplete && <Hint>{strings.repliesIncomplete}</Hint>}
          </>
        }
      />
      <Composer {...extensions} conv={conv} thread={root} editing={editing} onDone={() => setEditing(undefined)} />
    </View>
  );
}
