/** Shows a message window of `chatcells/ui`: that of a conversation, a thread or a room. */
import { type ReactElement, type ReactNode, useCallback, useEffect, useRef } from "react";
import { StyleSheet, View } from "react-native";
import { useConversation, useMessages, useModel } from "../react/index.ts";
import type { MessageWindow, WindowRow } from "../ui/message-window.ts";
import { useUi } from "./context.ts";
import { Button, Hint, IconButton, Label } from "./controls.tsx";
import { useIsActive, useIsLive, useVoice } from "./hooks.ts";
import { MessageBubble } from "./message-bubble.tsx";
import type { MessageHandlers } from "./message-menu.tsx";
import { Scroller } from "./scroller.tsx";
import { dayName } from "./time.ts";

interface Props extends MessageHandlers {
  readonly window: MessageWindow;
  /** The message that it goes to. */
  readonly cseq?: number | undefined;
  readonly isCovered?: boolean | undefined;
  /** The user is no member. */
  readonly isRoom?: boolean;
  readonly footer?: ReactNode;
}

export function WindowView({ window, cseq, isCovered, isRoom, footer, onReply, onEdit, onOpenThread }: Props): ReactElement {
  const { place, root, error } = window.source;
  const [{ theme, strings, notify }, [state], conversation, isActive, isLive] = [useUi(), useModel(window), useConversation(place), useIsActive(), useIsLive()];
  const onMissing = useRef(() => {});
  onMissing.current = () => notify(strings.messageUnavailable);
  const jumpTo = useCallback((cseq: number) => void window.jumpTo(cseq).then((isThere) => isThere || onMissing.current()), [window]);
  useEffect(() => void (cseq !== undefined && jumpTo(cseq)), [cseq, jumpTo]);

  const newest = useMessages(place).messages.at(-1);
  const written = newest?.state === "sending" && !isCovered ? newest.mid : undefined;
  const followed = useRef(written);
  useEffect(() => {
    if (written !== undefined && written !== followed.current) window.toEnd();
    followed.current = written ?? followed.current;
  }, [written, window]);

  const marked = state.scroll.to === "hit" ? state.scroll.cseq : root;
  const context = { conv: place, thread: root, isRoom, isInGroup: isRoom || conversation?.kind === "group", onReply, onEdit, onOpenThread, onJump: jumpTo };
  const renderRow = (row: WindowRow): ReactElement =>
    row.kind === "message" ? <MessageBubble {...context} message={row.message} isFirst={row.first} quoted={row.quoted} isMarked={marked !== undefined && row.message.cseq === marked} /> : <Line row={row} />;
  return (
    <View style={[styles.fill, { backgroundColor: theme.canvas }]}>
      <Scroller
        state={state}
        label={strings.messages}
        header={error !== undefined && isLive && <Hint>{strings.failure(error)}</Hint>}
        footer={footer}
        renderRow={renderRow}
        onViewed={(viewport) => window.viewed({ ...viewport, isWatched: isActive && !isCovered })}
      />
      {state.hasSkipped && (
        <View style={styles.unread}>
          <Button label={strings.firstUnread} onPress={() => void window.toFirstUnread().then((isThere) => isThere || onMissing.current())} />
        </View>
      )}
      {!state.isAtEnd && (
        <View style={styles.latest}>
          <IconButton icon="down" isFilled label={strings.latest} onPress={() => window.toEnd()} />
        </View>
      )}
    </View>
  );
}

function Line({ row }: { row: Exclude<WindowRow, { kind: "message" }> }): ReactElement {
  const [{ theme, strings }, { user, nameOf }] = [useUi(), useVoice()];
  const text = row.kind === "day" ? dayName(row.ts, strings) : row.kind === "new" ? strings.newMessages : strings.notices(row.notices, user, nameOf);
  return (
    <Label scale={0.8} bold={row.kind !== "change"} color={row.kind === "new" ? theme.accent : theme.muted} style={styles.line}>
      {text}
    </Label>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  line: { textAlign: "center", paddingHorizontal: 24, paddingTop: 12, paddingBottom: 4 },
  unread: { position: "absolute", top: 8, alignSelf: "center" },
  latest: { position: "absolute", end: 12, bottom: 12 },
});
