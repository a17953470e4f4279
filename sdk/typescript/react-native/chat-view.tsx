/** A working chat: the messages and the composer of one conversation, connected for replies and edits. */
import { type ReactElement, useCallback, useState } from "react";
import { View } from "react-native";
import type { ClientMessage } from "../client/types.ts";
import { Composer, type ComposerExtensions } from "./composer.tsx";
import { ConnectionBar } from "./connection-bar.tsx";
import { MessageList } from "./message-list.tsx";
import type { MessageHandlers } from "./message-menu.tsx";

export interface ChatViewProps extends ComposerExtensions, Pick<MessageHandlers, "onOpenThread"> {
  /** `user:NAME`, or a conversation's ID. */
  readonly conv: string;
}

export function ChatView({ conv, onOpenThread, ...extensions }: ChatViewProps): ReactElement {
  const [subject, setSubject] = useState<{ conv: string; replyTo?: ClientMessage; editing?: ClientMessage }>();
  const onReply = useCallback((replyTo: ClientMessage) => setSubject({ conv, replyTo }), [conv]);
  const onEdit = useCallback((editing: ClientMessage) => setSubject({ conv, editing }), [conv]);
  return (
    <View style={{ flex: 1 }}>
      <ConnectionBar conv={conv} />
      <MessageList conv={conv} onReply={onReply} onEdit={onEdit} onOpenThread={onOpenThread} />
      <Composer {...extensions} {...(subject?.conv === conv && subject)} conv={conv} onDone={() => setSubject(undefined)} />
    </View>
  );
}
