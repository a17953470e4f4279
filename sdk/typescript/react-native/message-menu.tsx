/** The menu of a message. It offers only what the server would allow. */
import { type ReactElement, useState } from "react";
import { Pressable, Text, View } from "react-native";
import { hasReacted } from "../client/reactions.ts";
import type { ClientMessage, ReportReason } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import { forAlbum } from "../ui/album.ts";
import { isReadable, textOf } from "../ui/body.ts";
import type { ChatModels } from "../ui/models.ts";
import { isOwn } from "../ui/people.ts";
import { may, restrictionOf, sendRestrictionOf } from "../ui/permissions.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import { type Ui, useUi } from "./context.ts";
import { Field } from "./controls.tsx";
import { Sheet, type SheetContent } from "./sheet.tsx";
import { lineOf } from "./words.ts";

const REACTIONS = ["👍", "❤️", "😂", "😮", "😢", "🙏"];
/** The server's limit. */
const COMMENT_LEN_MAX = 1000;

/** The menu has an entry for each function that is given. Keep them the same between renders. */
export interface MessageHandlers {
  readonly onReply?: ((message: ClientMessage) => void) | undefined;
  readonly onEdit?: ((message: ClientMessage) => void) | undefined;
  readonly onOpenThread?: ((cseq: number) => void) | undefined;
}

/** A message where it is shown. */
export interface MessageContext extends MessageHandlers {
  readonly conv: string;
  readonly message: ClientMessage;
  /** The first message of the thread that shows it. */
  readonly thread: number | undefined;
  /** The user only views the conversation. */
  readonly isRoom: boolean | undefined;
}

export function messageMenu(models: ChatModels, ui: Ui, { conv, message, thread, isRoom, onReply, onEdit, onOpenThread }: MessageContext): SheetContent {
  const { chat } = models;
  const { strings, copyText, showSheet } = ui;
  const { cseq, deleted, body, state } = message;
  const title = lineOf(message, strings);
  const copy = copyText && !deleted && textOf(body) !== "" && { label: strings.copy, run: () => copyText(textOf(body)) };
  if (cseq === undefined) {
    const actions = [
      copy,
      state === "failed" && { label: strings.retry, run: () => forAlbum(chat, conv, message, "retry") },
      state === "failed" && { label: strings.discard, isDestructive: true, run: () => forAlbum(chat, conv, message, "discard") },
      state === "sending" && { label: strings.cancelSending, isDestructive: true, run: () => models.draft(conv, thread).unsend(message).then((isDone) => isDone || ui.notify(strings.tooLate)) },
    ];
    return { title, actions };
  }
  if (isRoom) return { title, actions: [copy] };
  const isMine = isOwn(message, chat.user);
  const canReact = !deleted && restrictionOf(chat, conv) === undefined;
  const canWrite = canReact && sendRestrictionOf(chat, conv) === undefined;
  const deletions = [
    { label: strings.deleteForMe, isDestructive: true, run: () => chat.hide(conv, cseq, QUEUED) },
    !deleted && may(chat, conv, isMine ? "delete" : "deleteOthers") && { label: strings.deleteForAll, isDestructive: true, run: () => chat.delete(conv, cseq, QUEUED) },
  ];
  const react = (key: string): void => {
    ui.showOverlay(undefined);
    ui.attempt(chat.react(conv, cseq, key, !hasReacted(message, chat.user ?? "", key), QUEUED));
  };
  const actions = [
    canWrite && onReply && { label: strings.reply, run: () => onReply(message) },
    onOpenThread && { label: strings.openThread, run: () => onOpenThread(message.re ?? cseq) },
    copy,
    canWrite && may(chat, conv, "edit") && isMine && isReadable(body) && onEdit && { label: strings.edit, run: () => onEdit(message) },
    !deleted && !isMine && chat.features.includes("reports") && { label: strings.report, run: () => ui.showOverlay(<Report conv={conv} cseq={cseq} />) },
    { label: strings.delete, isDestructive: true, run: () => showSheet({ title, actions: deletions }) },
  ];
  return { title, actions, header: canReact && <Reactions labelOf={strings.reactWith} onChoose={react} /> };
}

/** `ChatUi` says when the server has the report. */
function Report({ conv, cseq }: { conv: string; cseq: number }): ReactElement {
  const [chat, { strings }] = [useChat(), useUi()];
  const [text, setText] = useState("");
  const comment = text.trim() || undefined;
  const actions = Object.entries(strings.reportReasons).map(([reason, label]) => ({ label, run: () => chat.report(conv, cseq, reason as ReportReason, { ...QUEUED, comment }) }));
  const field = <Field label={strings.reportComment} multiline maxLength={COMMENT_LEN_MAX} value={text} onChangeText={setText} style={{ marginHorizontal: 16, marginBottom: 8, maxHeight: 120 }} />;
  return <Sheet title={strings.report} header={field} hasInput={comment !== undefined} actions={actions} />;
}

function Reactions({ labelOf, onChoose }: { labelOf: (key: string) => string; onChoose: (key: string) => void }): ReactElement {
  return (
    <View style={{ flexDirection: "row", justifyContent: "space-around", paddingHorizontal: 8 }}>
      {REACTIONS.map((key) => (
        <Pressable key={key} role="button" aria-label={labelOf(key)} onPress={() => onChoose(key)} style={{ padding: 10 }}>
          <Text style={{ fontSize: 26 }}>{key}</Text>
        </Pressable>
      ))}
    </View>
  );
}
