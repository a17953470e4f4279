/** The menu of a message. It offers only what the server would allow. */
import type { ReactElement } from "react";
import { Pressable, Text, View } from "react-native";
import { hasReacted } from "../client/reactions.ts";
import type { ChatClient, ClientMessage, ReportReason } from "../client/types.ts";
import { isReadable, textOf } from "../ui/body.ts";
import { isOwn } from "../ui/people.ts";
import { may, restrictionOf, sendRestrictionOf } from "../ui/permissions.ts";
import type { Ui } from "./context.ts";
import { QUEUED } from "./hooks.ts";
import type { SheetContent } from "./sheet.tsx";
import { lineOf } from "./words.ts";

const REACTIONS = ["👍", "❤️", "😂", "😮", "😢", "🙏"];

/** The menu has an entry for each function that is given. Keep them the same between renders. */
export interface MessageHandlers {
  readonly onReply?: ((message: ClientMessage) => void) | undefined;
  readonly onEdit?: ((message: ClientMessage) => void) | undefined;
  readonly onOpenThread?: ((cseq: number) => void) | undefined;
}

export function messageMenu(chat: ChatClient, ui: Ui, conv: string, message: ClientMessage, handlers: MessageHandlers): SheetContent {
  const { strings, copyText, showSheet } = ui;
  const { cseq, mid = "", deleted, body, state } = message;
  const title = lineOf(message, strings);
  const copy = copyText && !deleted && textOf(body) !== "" && { label: strings.copy, run: () => copyText(textOf(body)) };
  if (cseq === undefined) {
    const actions = [
      copy,
      state === "failed" && { label: strings.retry, run: () => chat.retry(conv, mid) },
      state === "failed" && { label: strings.discard, isDestructive: true, run: () => chat.discard(conv, mid) },
      state === "sending" && { label: strings.cancelSending, isDestructive: true, run: () => chat.cancel(conv, mid) },
    ];
    return { title, actions };
  }
  const { onReply, onEdit, onOpenThread } = handlers;
  const isMine = isOwn(message, chat.user);
  const canReact = !deleted && restrictionOf(chat, conv) === undefined;
  const canWrite = canReact && sendRestrictionOf(chat, conv) === undefined;
  const deletions = [
    { label: strings.deleteForMe, isDestructive: true, run: () => chat.hide(conv, cseq, QUEUED) },
    !deleted && (isMine || may(chat, conv, "deleteOthers")) && { label: strings.deleteForAll, isDestructive: true, run: () => chat.delete(conv, cseq, QUEUED) },
  ];
  const reports = Object.entries(strings.reportReasons).map(([reason, label]) => ({
    label,
    run: () => chat.report(conv, cseq, reason as ReportReason, QUEUED).then(() => ui.notify(strings.reported)),
  }));
  const react = (key: string): void => {
    ui.showOverlay(undefined);
    ui.attempt(chat.react(conv, cseq, key, !hasReacted(message, chat.user ?? "", key), QUEUED));
  };
  const actions = [
    canWrite && onReply && { label: strings.reply, run: () => onReply(message) },
    onOpenThread && { label: strings.openThread, run: () => onOpenThread(message.re ?? cseq) },
    copy,
    canWrite && isMine && isReadable(body) && onEdit && { label: strings.edit, run: () => onEdit(message) },
    !deleted && !isMine && chat.features.includes("reports") && { label: strings.report, run: () => showSheet({ title: strings.report, actions: reports }) },
    { label: strings.delete, isDestructive: true, run: () => showSheet({ title, actions: deletions }) },
  ];
  return { title, actions, header: canReact && <Reactions labelOf={strings.reactWith} onChoose={react} /> };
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
