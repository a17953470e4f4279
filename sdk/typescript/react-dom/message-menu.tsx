/** What can be done with a message. */
import type { ReactElement } from "react";
import { hasReacted } from "../client/reactions.ts";
import type { ChatClient, ClientMessage, ReportReason } from "../client/types.ts";
import { useModels } from "../react/index.ts";
import { actionOf, attachmentsOf, type ChatModels, type Draft, defined, isImage, isOwn, isReadable, may, phrase, QUEUED, restrictionOf, type ShownMessage, sendRestrictionOf, shortName, textOf, UserError } from "../ui/index.ts";
import { type Ui, useReading, useUi } from "./context.ts";
import { Confirm } from "./dialog.tsx";
import { EmojiPicker } from "./emoji-picker.tsx";
import { openFile } from "./files.tsx";
import { Menu, type MenuItem, type MenuItems } from "./menu.tsx";
import type { MessageHost } from "./message-host.ts";
import { takeBack } from "./waiting.tsx";

const REACTIONS = { "👍": phrase("Thumbs up"), "❤️": phrase("Heart"), "😂": phrase("Laughing"), "😮": phrase("Surprised"), "😢": phrase("Sad"), "🎉": phrase("Celebrating") };
const REASONS: Record<ReportReason, string> = { spam: phrase("Spam"), abuse: phrase("Abuse or harassment"), other: phrase("Something else") };

interface MessageMenuProps {
  readonly host: MessageHost;
  readonly message: ShownMessage;
  readonly opener: HTMLElement;
}

export function MessageMenu(props: MessageMenuProps): ReactElement {
  const [models, ui, { t, nameOf }, { host, message, opener }] = [useModels(), useUi(), useReading(), props];
  const [{ place, draft }, { cseq, body, deleted }] = [host, message];
  const copy = async (): Promise<void> => {
    await navigator.clipboard.writeText(textOf(body));
    ui.notify(t("Copied."));
  };
  const cancel = async (): Promise<void> => {
    if (!(await draft?.unsend(message))) throw new UserError("The message is no longer waiting to be sent.");
  };
  const opening = attachmentsOf(body).map((file): MenuItem => {
    const name = shortName(file.name);
    return { label: isImage(file) ? t("View {name}", { name }) : t("Download {name}", { name }), choose: () => openFile(models.chat, ui, host, body, file) };
  });
  const copying = !deleted && textOf(body) !== "" && { label: t("Copy text"), choose: () => void ui.attempt(t("copy the text"), copy()) };
  const waiting = (message.waiting ?? []).map((change) => ({ label: t("Take back: {action}", { action: actionOf(change, nameOf, t) }), choose: () => takeBack(models, ui, change) }));
  const cancelling = message.state === "sending" && { label: t("Cancel sending"), danger: true, choose: () => void ui.attempt(t("cancel the message"), cancel()) };
  const items = draft && cseq !== undefined && !deleted ? memberItems(models, ui, props, draft, copying) : [copying, cancelling];
  const stored = draft && cseq !== undefined ? models.messages.readable(place, cseq) : undefined;
  const closeWhen = stored && ((close: () => void) => models.messages.whenOutdated(place, stored, close));
  return <Menu label={t("Message actions")} opener={opener} items={[...waiting, ...opening, ...items]} closeWhen={closeWhen} />;
}

export function react(chat: ChatClient, { t, notify, queue }: Ui, { place, draft }: MessageHost, { cseq }: ClientMessage, sign: string, on: boolean): void {
  const restriction = draft ? restrictionOf(chat, place) : phrase("Join the room first.");
  if (restriction) notify(t(restriction));
  else queue(chat.react(place, defined(cseq), sign, on, QUEUED));
}

function memberItems({ chat }: ChatModels, ui: Ui, { host, message, opener }: MessageMenuProps, draft: Draft, copying: MenuItem | false): MenuItems {
  const [{ t, show, queue }, { place, openThread }, cseq] = [ui, host, defined(message.cseq)];
  const [mine, isPinned, isInThread] = [isOwn(message, chat.user), chat.pinned(place).includes(cseq), host.window.source.root !== undefined];
  const [mayReact, mayWrite] = [!restrictionOf(chat, place), !sendRestrictionOf(chat, place)];
  const compose = (work: () => void) => (): void => {
    work();
    host.focusComposer?.();
  };
  const reactions = Object.entries(REACTIONS).map(([sign, name]): MenuItem => {
    const on = !hasReacted(message, chat.user ?? "", sign);
    return { sign, label: on ? t(name) : t("Remove reaction: {name}", { name: t(name) }), choose: () => react(chat, ui, host, message, sign, on) };
  });
  const reasons = Object.entries(REASONS).map(([reason, label]) => ({ label: t(label), choose: () => queue(chat.report(place, cseq, reason as ReportReason, QUEUED)) }));
  const deletion = (label: string, question: string, explanation: string, call: "delete" | "hide"): MenuItem => ({
    label,
    danger: true,
    choose: () => show(<Confirm question={question} yes={t("Delete")} onYes={() => queue(chat[call](place, cseq, QUEUED))}>{explanation}</Confirm>),
  });
  // A reply belongs to the thread of the message that it answers, unless it has replies of its own.
  const [root, hasThread] = [message.replies ? cseq : (message.re ?? cseq), !!message.replies || message.re !== undefined];
  return [
    ...(mayReact ? reactions : []),
    mayReact && { sign: "+", label: t("More reactions"), choose: () => show(<EmojiPicker opener={opener} onChoose={(sign) => react(chat, ui, host, message, sign, true)} />) },
    isInThread ? { label: t("Show in chat"), choose: () => host.jumpTo(cseq) } : mayWrite && { label: t("Reply"), choose: compose(() => draft.reply(cseq)) },
    openThread && (hasThread || mayWrite) && { label: hasThread ? t("View thread") : t("Reply in thread"), choose: () => openThread(root) },
    copying,
    may(chat, place, "pin") && { label: isPinned ? t("Unpin") : t("Pin"), choose: () => queue(chat.pin(place, cseq, !isPinned, QUEUED)) },
    mine && may(chat, place, "edit") && isReadable(message.body) && { label: t("Edit"), choose: compose(() => draft.edit(message)) },
    !mine && !message.system && chat.features.includes("reports") && { label: t("Report"), choose: () => show(<Menu label={t("Report this message as")} opener={opener} items={reasons} />) },
    may(chat, place, mine ? "delete" : "deleteOthers") && deletion(t("Delete for everybody"), t("Delete this message?"), t("It disappears for everybody in this chat."), "delete"),
    deletion(t("Delete for me"), t("Delete this message for you?"), t("It disappears from all your devices. Others still have it."), "hide"),
  ];
}
