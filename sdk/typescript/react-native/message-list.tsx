/** A conversation's messages. It opens at the first unread one, loads more in both directions, and marks what it has shown as read. */
import type { ReactElement } from "react";
import { useConversation, useMessageWindow } from "../react/index.ts";
import { useUi } from "./context.ts";
import { Hint } from "./controls.tsx";
import { usePlace } from "./hooks.ts";
import type { MessageHandlers } from "./message-menu.tsx";
import { WindowView } from "./window-view.tsx";

export interface MessageListProps extends MessageHandlers {
  /** `user:NAME`, or a conversation's ID. */
  readonly conv: string;
  /** It goes to this message, however old, and highlights it. */
  readonly cseq?: number | undefined;
  /** Another screen lies over it, so it marks nothing as read. */
  readonly isCovered?: boolean | undefined;
}

export function MessageList({ conv, ...props }: MessageListProps): ReactElement {
  const place = usePlace(conv);
  const [{ strings }, [{ rows }, window], conversation] = [useUi(), useMessageWindow(place), useConversation(place)];
  return <WindowView key={place} {...props} window={window} footer={rows.length === 0 && !conversation?.head && <Hint>{strings.noMessages}</Hint>} />;
}

export interface ExcerptProps extends MessageListProps {
  readonly cseq: number;
}

/** Where a search result leads. */
export const Excerpt: (props: ExcerptProps) => ReactElement = MessageList;
