/** One conversation in a list. It needs no client, so the preview uses it too. */
import type { ReactElement, ReactNode } from "react";
import { Pressable, StyleSheet, View } from "react-native";
import type { ShownConversation } from "../ui/change-effects.ts";
import { isMuted, isOwn } from "../ui/people.ts";
import { useUi } from "./context.ts";
import { Icon, Label } from "./controls.tsx";
import { briefly } from "./time.ts";
import { lineOf, signedLineOf, titleOf, type Voice } from "./words.ts";

const COUNT_SHOWN_MAX = 99;

export interface ConversationRowProps {
  readonly conversation: ShownConversation;
  readonly voice: Voice;
  readonly avatar: ReactNode;
  readonly typing?: readonly string[];
  readonly onPress: () => void;
  readonly onLongPress?: () => void;
}

export function ConversationRow({ conversation, voice, avatar, typing = [], onPress, onLongPress }: ConversationRowProps): ReactElement {
  const { theme, strings } = useUi();
  const { last, unread, mentions, marked, kind } = conversation;
  const muted = isMuted(conversation);
  const title = titleOf(conversation, voice);
  const lastLine = last && (kind === "group" || last.system || isOwn(last, voice.user) ? signedLineOf(last, voice) : lineOf(last, strings));
  const line = typing.length > 0 ? strings.typing(typing.map(voice.nameOf)) : (lastLine ?? "");
  const isFailed = last?.state === "failed";
  const time = last && briefly(last.ts, strings);
  const count = unread > 0 ? strings.unreadCount(unread) : marked && strings.markedUnread;
  return (
    <Pressable
      role="button"
      accessibilityActions={onLongPress && [{ name: "longpress" }]}
      onAccessibilityAction={onLongPress}
      onPress={onPress}
      onLongPress={onLongPress}
      style={({ pressed }) => [styles.row, pressed && { backgroundColor: theme.field }]}
    >
      {avatar}
      <View style={styles.lines}>
        <View style={styles.line}>
          <Label bold numberOfLines={1} style={styles.fill}>
            {title}
          </Label>
          {conversation.waiting && <Icon name="sending" color={theme.muted} size={16} label={strings.waiting} />}
          {muted && <Icon name="muted" color={theme.muted} size={16} label={strings.muted} />}
          <Label scale={0.8} color={count && !muted ? theme.accent : theme.muted}>
            {time}
          </Label>
        </View>
        <View style={styles.line}>
          {isFailed && <Icon name="failed" color={theme.danger} size={16} label={strings.states.failed} />}
          <Label scale={0.92} color={typing.length > 0 ? theme.accent : theme.muted} numberOfLines={1} style={styles.fill}>
            {line}
          </Label>
          {!!mentions && <Badge label={strings.mentioned} text="@" color={theme.accent} />}
          {!!count && <Badge label={count} text={unread > COUNT_SHOWN_MAX ? `${COUNT_SHOWN_MAX}+` : `${unread || " "}`} color={muted ? theme.muted : theme.accent} />}
        </View>
      </View>
    </Pressable>
  );
}

function Badge({ label, text, color }: { label: string; text: string; color: string }): ReactElement {
  return (
    <View role="img" aria-label={label} style={[styles.badge, { backgroundColor: color }]}>
      <Label bold scale={0.78} color={useUi().theme.onAccent}>
        {text}
      </Label>
    </View>
  );
}

const styles = StyleSheet.create({
  row: { flexDirection: "row", alignItems: "center", gap: 12, minHeight: 70, paddingHorizontal: 16, paddingVertical: 8 },
  lines: { flex: 1, gap: 3 },
  line: { flexDirection: "row", alignItems: "center", gap: 6 },
  fill: { flex: 1 },
  badge: { minWidth: 22, minHeight: 22, paddingHorizontal: 6, borderRadius: 11, alignItems: "center", justifyContent: "center" },
});
