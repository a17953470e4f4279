/** A conversation from one message on, however old: where a search result leads. */
import { type ReactElement, useEffect, useMemo } from "react";
import { FlatList } from "react-native";
import { useChat, useConversation } from "../react/index.ts";
import { arrange } from "../ui/arrange.ts";
import { useUi } from "./context.ts";
import { useFetched } from "./fetched.ts";
import { usePager } from "./hooks.ts";
import type { MessageHandlers } from "./message-menu.tsx";
import { renderRow } from "./message-row.tsx";
import { PagerStatus } from "./pager-status.tsx";

/** The messages that are shown before it. Few enough that it is on the first screen. */
const BEFORE = 2;
const PAGE_LEN = 50;

export interface ExcerptProps extends Pick<MessageHandlers, "onOpenThread"> {
  readonly conv: string;
  readonly cseq: number;
}

export function Excerpt(props: ExcerptProps): ReactElement {
  return <Pages key={`${props.conv} ${props.cseq}`} {...props} />;
}

function Pages({ conv, cseq, onOpenThread }: ExcerptProps): ReactElement {
  const [chat, { theme, strings }, conversation] = [useChat(), useUi(), useConversation(conv)];
  const [messages, add] = useFetched(conv);
  const load = useMemo(() => {
    let after = Math.max(0, cseq - BEFORE - 1);
    return async (): Promise<boolean> => {
      for (;;) {
        const { messages, more } = await chat.history(conv, { after }, PAGE_LEN);
        // An empty page had only hidden or expired messages.
        after = messages.at(-1)?.cseq ?? after + PAGE_LEN;
        add(messages);
        if (messages.length > 0 || !more) return more;
      }
    };
  }, [chat, conv, cseq, add]);
  const pager = usePager(load);
  const { loadMore, error } = pager;
  const isEmpty = messages.length === 0;
  useEffect(() => void (isEmpty && error === undefined && loadMore()), [isEmpty, error, loadMore]);
  const rows = useMemo(() => arrange(messages, 0, messages.length, {}), [messages]);
  const context = { conv, isInGroup: conversation?.kind === "group", quotable: messages, marked: cseq, onOpenThread };
  return (
    <FlatList
      role="log"
      aria-label={strings.messages}
      tabIndex={0}
      style={{ backgroundColor: theme.canvas }}
      data={rows}
      keyExtractor={({ key }) => key}
      renderItem={({ item }) => renderRow(item, context)}
      onEndReached={loadMore}
      ListFooterComponent={<PagerStatus pager={pager} />}
    />
  );
}
