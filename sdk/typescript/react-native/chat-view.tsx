/** A working chat: the messages, waiting changes and composer of one conversation. To a user who is no member, it shows the room. */
import { type ReactElement, useCallback } from "react";
import { View } from "react-native";
import type { ClientMessage } from "../client/types.ts";
import { useAccess, useModels } from "../react/index.ts";
import { defined } from "../ui/defined.ts";
import { Composer, type ComposerExtensions } from "./composer.tsx";
import { ConnectionBar } from "./connection-bar.tsx";
import { usePlace } from "./hooks.ts";
import { MessageList, type MessageListProps } from "./message-list.tsx";
import { Room } from "./room.tsx";
import { WaitingChanges } from "./waiting-changes.tsx";

export interface ChatViewProps extends ComposerExtensions, Omit<MessageListProps, "onReply" | "onEdit"> {}

export function ChatView({ conv, sources, renderIdle, ...list }: ChatViewProps): ReactElement {
  const place = usePlace(conv);
  const [access, draft] = [useAccess(place), useModels().draft(place)];
  const onReply = useCallback(({ cseq }: ClientMessage) => draft.reply(defined(cseq)), [draft]);
  const onEdit = useCallback((message: ClientMessage) => draft.edit(message), [draft]);
  return (
    <View style={{ flex: 1 }}>
      <ConnectionBar conv={place} />
      {access === "out" ? (
        <Room conv={place} />
      ) : (
        <>
          <MessageList {...list} conv={place} onReply={onReply} onEdit={onEdit} />
          <WaitingChanges conv={place} />
          {/* A recorder must not run behind another screen. */}
          <Composer conv={place} sources={sources} renderIdle={list.isCovered ? undefined : renderIdle} />
        </>
      )}
    </View>
  );
}
