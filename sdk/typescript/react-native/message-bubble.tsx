/** One message. A long press opens its menu, and so does its time, which screen readers and keyboards reach. */
import { memo, type ReactElement, useSyncExternalStore } from "react";
import { ActivityIndicator, Pressable, StyleSheet, View } from "react-native";
import { bodyMentions } from "../client/bodies.ts";
import { hasReacted } from "../client/reactions.ts";
import type { ClientMessage } from "../client/types.ts";
import { useChat, useModels } from "../react/index.ts";
import { attachmentsOf, textOf } from "../ui/body.ts";
import type { ShownMessage } from "../ui/change-effects.ts";
import { isOwn, tintOf } from "../ui/people.ts";
import { reactionTotals } from "../ui/reactions.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import { AttachmentView } from "./attachments.tsx";
import { useUi } from "./context.ts";
import { Icon, Label } from "./controls.tsx";
import { useVoice } from "./hooks.ts";
import { LinkPreviewCard } from "./link-preview.tsx";
import { type MessageContext, messageMenu } from "./message-menu.tsx";
import { RichText } from "./rich-text.tsx";
import { timeOfDay } from "./time.ts";
import { lineOf, senderOf, signedLineOf } from "./words.ts";

export interface MessageBubbleProps extends MessageContext {
  readonly message: ShownMessage;
  /** It starts a run of one sender's messages. */
  readonly isFirst: boolean;
  readonly isInGroup: boolean;
  /** The message that it answers, if that one is loaded. */
  readonly quoted: ClientMessage | undefined;
  readonly isMarked: boolean;
  readonly onJump: (cseq: number) => void;
}

export const MessageBubble = memo(function MessageBubble(props: MessageBubbleProps): ReactElement {
  const { conv, message, thread, isRoom, isFirst, isInGroup, quoted, isMarked, onJump, onOpenThread } = props;
  const [models, ui, voice] = [useModels(), useUi(), useVoice()];
  const { theme, strings } = ui;
  const { body, deleted, lost, cseq, re, replies, state, streaming, meta, waiting } = message;
  const isMine = isOwn(message, voice.user);
  const [text, files] = deleted ? ["", []] : [textOf(body), attachmentsOf(body)];
  const sender = !lost && senderOf(message, voice);
  const clock = timeOfDay(message.ts, strings);
  const time = (waiting ? `${strings.waiting} ` : "") + (message.rev > 0 && !deleted && !message.streamed ? `${strings.edited} ` : "") + (lost ? strings.approximately(clock) : clock);
  const details = [strings.messageActions, sender, time, streaming && strings.streaming, message.exp && strings.disappears, isMine && strings.states[state]];
  const openMenu = (): void => ui.showSheet(messageMenu(models, ui, props));
  const custom = deleted ? undefined : ui.renderBody?.(message);
  const look = { backgroundColor: isMine ? theme.ownBubble : theme.bubble, borderRadius: theme.radius };
  return (
    <View testID="message" style={[styles.row, { alignItems: isMine ? "flex-end" : "flex-start", paddingTop: isFirst ? 8 : 2 }]}>
      <Pressable accessible={false} tabIndex={-1} onLongPress={openMenu} style={[styles.bubble, look, isMarked && { borderWidth: 2, borderColor: theme.accent }]}>
        {!lost && (message.system || (isInGroup && isFirst && !isMine)) && (
          <Label bold scale={0.85} numberOfLines={1} color={message.system ? theme.muted : theme.tints[tintOf(message.from)]}>
            {sender}
          </Label>
        )}
        {re !== undefined && re !== thread && !deleted && (
          <Pressable role="button" onPress={() => onJump(re)} onLongPress={openMenu} style={[styles.quote, { borderColor: theme.accent }]}>
            <Label scale={0.85} numberOfLines={2} color={theme.muted}>
              {quoted ? signedLineOf(quoted, voice) : strings.earlierMessage}
            </Label>
          </Pressable>
        )}
        {files.map((file, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: a file's ID changes when it has been uploaded
          <AttachmentView key={at} conv={conv} file={file} onLongPress={openMenu} />
        ))}
        <LinkPreviewCard meta={meta} onLongPress={openMenu} />
        <View style={styles.body}>
          <View style={styles.text} aria-busy={streaming}>
            {deleted && (
              <Label color={theme.muted} style={styles.deleted}>
                {lineOf(message, strings)}
              </Label>
            )}
            {custom !== undefined ? custom : text !== "" && <RichText text={text} mentioned={bodyMentions(body).flatMap((user) => [user, voice.nameOf(user)])} />}
          </View>
          <Pressable role="button" aria-label={details.filter(Boolean).join(", ")} hitSlop={12} onPress={openMenu} onLongPress={openMenu} style={styles.details}>
            {streaming && <ActivityIndicator aria-label={strings.streaming} size={14} color={theme.accent} />}
            {message.exp !== undefined && <Icon name="timer" color={theme.muted} size={13} />}
            <Label scale={0.72} color={theme.muted}>
              {time}
            </Label>
            {isMine && <Icon name={state} color={state === "read" ? theme.accent : state === "failed" ? theme.danger : theme.muted} size={15} />}
          </Pressable>
        </View>
        {state === "sending" && files.length > 0 && <Progress mid={message.mid ?? ""} />}
        {state === "failed" && (
          <Label scale={0.85} color={theme.danger} onPress={openMenu}>
            {strings.unsent(message.error, files)}
          </Label>
        )}
        {!!replies && cseq !== undefined && onOpenThread && (
          <Pressable role="button" hitSlop={8} onPress={() => onOpenThread(cseq)} style={styles.replies}>
            <Label bold scale={0.85} color={theme.accent}>
              {strings.replyCount(replies)}
            </Label>
          </Pressable>
        )}
      </Pressable>
      {cseq !== undefined && <Reactions conv={conv} cseq={cseq} message={message} disabled={isRoom} />}
    </View>
  );
});

function Reactions({ conv, cseq, message, disabled }: { conv: string; cseq: number; message: ClientMessage; disabled: boolean | undefined }): ReactElement | null {
  const [chat, { theme, strings, attempt }] = [useChat(), useUi()];
  const reactions = reactionTotals(message);
  if (reactions.length === 0) return null;
  return (
    <View style={styles.reactions}>
      {reactions.map(({ key, count }) => {
        const isMine = hasReacted(message, chat.user ?? "", key);
        const look = { backgroundColor: isMine ? theme.ownBubble : theme.bubble, borderColor: isMine ? theme.accent : theme.line };
        return (
          <Pressable key={key} role="checkbox" aria-checked={isMine} disabled={disabled} hitSlop={8} onPress={() => attempt(chat.react(conv, cseq, key, !isMine, QUEUED))} style={[styles.reaction, look]}>
            <Label scale={0.85} numberOfLines={1}>
              {strings.reaction(key, count)}
            </Label>
          </Pressable>
        );
      })}
    </View>
  );
}

function Progress({ mid }: { mid: string }): ReactElement | null {
  const [chat, { theme, strings }] = [useChat(), useUi()];
  const progress = useSyncExternalStore(
    (changed) => chat.listen(changed),
    () => chat.sendProgress(mid),
  );
  if (!progress) return null;
  return (
    <Label scale={0.8} color={theme.muted}>
      {strings.uploading(Math.floor((100 * progress.sent) / progress.total))}
    </Label>
  );
}

const styles = StyleSheet.create({
  row: { paddingHorizontal: 10 },
  bubble: { maxWidth: "84%", paddingHorizontal: 12, paddingVertical: 7 },
  quote: { borderStartWidth: 3, paddingStart: 8, marginVertical: 3, minHeight: 24, justifyContent: "center" },
  body: { flexDirection: "row", flexWrap: "wrap", alignItems: "flex-end", justifyContent: "flex-end", columnGap: 8 },
  text: { flexGrow: 1, flexShrink: 1 },
  deleted: { fontStyle: "italic" },
  details: { flexDirection: "row", alignItems: "center", gap: 3 },
  replies: { minHeight: 24, justifyContent: "center" },
  reactions: { flexDirection: "row", flexWrap: "wrap", gap: 4, maxWidth: "84%", marginTop: 2, marginBottom: 4 },
  reaction: { maxWidth: 160, minHeight: 26, paddingHorizontal: 8, borderRadius: 13, borderWidth: 1, justifyContent: "center" },
});
