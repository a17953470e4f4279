/** Where a message is written, answered or edited, and where its files are attached. The draft stays while the user cannot write. */
import { type ClipboardEvent, type KeyboardEvent, type ReactElement, type RefObject, useEffect, useLayoutEffect, useRef, useState } from "react";
import { useChat, useDraft, useModels, useShownConversation } from "../react/index.ts";
import { begunMention, type DraftState, duration, isOwn, isReadable, OFFERED_MAX, senderName, sendRestrictionOf, slowModeOf, summarize, titleOf } from "../ui/index.ts";
import { useChoices } from "./choices.tsx";
import { useFeature, useReading, useUi } from "./context.ts";
import { IconButton } from "./controls.tsx";
import { EmojiPicker } from "./emoji-picker.tsx";
import { attachFiles, Tray } from "./tray.tsx";
import { type Outcome, recordingFormat, VoiceRecorder } from "./voice-recorder.tsx";

export interface ComposerProps {
  /** A group's ID, or `user:NAME`. */
  readonly conv: string;
  /** Every message replies to this `cseq`. */
  readonly thread?: number | undefined;
  /** It gets the text field. */
  readonly fieldRef?: RefObject<HTMLTextAreaElement | null>;
  /** The outbox has a new message. */
  readonly onSent?: () => void;
}

export function Composer(props: ComposerProps): ReactElement {
  const [chat, { t }, { conv, thread }] = [useChat(), useUi(), props];
  const timer = useShownConversation(conv)?.timer?.ms;
  const restriction = sendRestrictionOf(chat, conv);
  return restriction ? <p className="out" role="status">{t(restriction)}</p> : <Editor key={`${conv} ${thread}`} timer={timer} {...props} />;
}

function Editor({ conv, thread, fieldRef, onSent, timer }: ComposerProps & { timer: number | undefined }): ReactElement {
  const [{ chat, changes }, ui, reading, [state, draft]] = [useModels(), useUi(), useReading(), useDraft(conv, thread)];
  const [{ t, notify, isPage }, { text, files, mode, lost }] = [ui, state];
  const [ownField, picker, stopper, nextCaret] = [useRef<HTMLTextAreaElement>(null), useRef<HTMLInputElement>(null), useRef<(outcome: Outcome) => void>(null), useRef<number>(undefined)];
  /** `caret` is absent while the field has no focus. `dismissed` is the `@` for which Escape has closed the list. */
  const [[caret, setCaret], [dismissed, setDismissed], [isRecording, setIsRecording]] = [useState<number>(), useState<number>(), useState(false)];
  // An edit cannot change a message's files.
  const [field, takesFiles] = [fieldRef ?? ownField, useFeature("files") && mode !== "edit"];
  const label = thread === undefined ? t("Message to {name}", { name: titleOf(conv, chat.conversation(conv), reading) }) : t("Reply in thread");
  const placeholder = timer ? t("Disappears after {duration}", { duration: duration(timer, t) }) : thread === undefined ? t("Write a message") : label;

  const begun = caret === undefined ? undefined : begunMention(text, caret);
  if (dismissed !== undefined && begun?.at !== dismissed) setDismissed(undefined);
  const people = begun && dismissed === undefined ? draft.completions(caret ?? 0).slice(0, OFFERED_MAX) : [];
  const moveCaret = (to: number): void => {
    nextCaret.current = to;
    setCaret(to);
    field.current?.focus();
  };
  const choices = useChoices(t("People to mention"), begun?.prefix ?? "", people, people[0]?.user, (person) => moveCaret(draft.mention(person, caret ?? 0)));

  // On a phone the focus would open the keyboard over the conversation, and inside a page it would scroll that page.
  useLayoutEffect(() => void ((isPage || thread !== undefined) && matchMedia("(hover: hover)").matches && field.current?.focus()), [field, isPage, thread]);
  useLayoutEffect(() => {
    if (nextCaret.current !== undefined) field.current?.setSelectionRange(nextCaret.current, nextCaret.current);
    nextCaret.current = undefined;
  });
  useEffect(() => {
    if (lost) notify(lost === "edit" ? t("The message that you were editing is no longer there.") : t("The message that you were answering is no longer there."));
  }, [lost, notify, t]);

  const send = async (): Promise<void> => {
    if (!draft.state.canSend) return;
    field.current?.focus();
    if ((await ui.attempt(mode === "edit" ? t("edit the message") : t("send the message"), draft.send())) && mode !== "edit") onSent?.();
  };
  const submit = (event: { preventDefault(): void }): void => {
    event.preventDefault();
    if (stopper.current) stopper.current("send");
    else void send();
  };
  const attach = (files: Iterable<File>): void => {
    attachFiles(ui, draft, files);
    field.current?.focus();
  };
  const recorded = (outcome: Outcome, file?: File): void => {
    setIsRecording(false);
    attach(file && outcome !== "discard" ? [file] : []);
    if (outcome === "send") void send();
  };
  const insert = (sign: string): void => {
    const { selectionStart: start = 0, selectionEnd: end = 0 } = field.current ?? {};
    draft.setText(draft.state.text.slice(0, start) + sign + draft.state.text.slice(end), start + sign.length);
    moveCaret(start + sign.length);
  };
  const editLast = (): void => {
    const own = chat.messages(conv).filter((message) => isOwn(message, chat.user) && message.cseq !== undefined && (thread === undefined || thread === message.re));
    const last = own.map((message) => changes.message(conv, message)).filter(({ body }) => isReadable(body)).at(-1);
    if (last) draft.edit(last);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    // The Enter that ends the choice of a Japanese or Chinese word is not ours.
    if (event.nativeEvent.isComposing || choices.key(event)) return;
    if (event.key === "Enter" && !event.shiftKey) submit(event);
    if (event.key === "Escape" && (people.length > 0 || mode !== "new")) {
      event.stopPropagation();
      if (people.length > 0) setDismissed(begun?.at);
      else draft.cancel();
    } else if (event.key === "ArrowUp" && text === "" && mode === "new") {
      event.preventDefault();
      editLast();
    }
  };
  const onPaste = (event: ClipboardEvent): void => {
    const { files, types } = event.clipboardData;
    // Office programs add a picture of the text that was copied.
    if (files.length === 0 || !takesFiles || (types.includes("text/plain") && types.includes("text/html"))) return;
    event.preventDefault();
    attach(files);
  };
  const onChange = ({ currentTarget: { value, selectionEnd } }: { currentTarget: HTMLTextAreaElement }): void => {
    if (value !== draft.state.text) draft.setText(value, selectionEnd);
    setCaret(selectionEnd);
  };
  const picked = ({ currentTarget: input }: { currentTarget: HTMLInputElement }): void => {
    attach(input.files ?? []);
    // Otherwise choosing the same file again is no change.
    input.value = "";
  };
  const refocus = (work: () => void): void => {
    work();
    field.current?.focus();
  };
  return (
    <form className="composer" onSubmit={submit}>
      {choices.list}
      <SlowMode conv={conv} />
      {files.length > 0 && <Tray files={files} onRemove={(file) => refocus(() => draft.remove(file))} />}
      {mode !== "new" && <Subject state={state} onCancel={() => refocus(() => draft.cancel())} />}
      {isRecording && takesFiles && <VoiceRecorder stopper={stopper} onDone={recorded} />}
      <div className="field">
        <div className="grower" data-text={text || placeholder}>
          <textarea
            ref={field} rows={1} dir={text ? "auto" : undefined} enterKeyHint="send" aria-label={label} placeholder={placeholder} value={text}
            {...choices.aria} {...{ onChange, onKeyDown, onPaste }}
            onSelect={({ currentTarget }) => setCaret(currentTarget.selectionEnd)}
            onBlur={() => setCaret(undefined)}
          />
        </div>
        <IconButton icon="emoji" label={t("Insert emoji")} onClick={({ currentTarget }) => ui.show(<EmojiPicker opener={currentTarget} onChoose={insert} />)} />
        {takesFiles && <IconButton icon="attach" label={t("Attach files")} onClick={() => picker.current?.click()} />}
        {takesFiles && recordingFormat() && <IconButton icon="microphone" label={t("Record a voice message")} disabled={isRecording} onClick={({ detail }) => detail < 2 && setIsRecording(true)} />}
        <input ref={picker} type="file" multiple hidden onChange={picked} />
      </div>
      {/* After an edit, a second tap would send the draft that has returned. */}
      <IconButton type="submit" className="send" icon="send" label={t("Send")} onClick={(event) => event.detail > 1 && event.preventDefault()} />
    </form>
  );
}

function SlowMode({ conv }: { conv: string }): ReactElement | false {
  const [{ t }, pause] = [useUi(), slowModeOf(useChat(), conv)];
  return pause > 0 && <p className="hint slow-mode">{t("Slow mode: one message every {duration}.", { duration: duration(pause, t) })}</p>;
}

/** The message that is being answered or edited. */
function Subject({ state: { mode, subject }, onCancel }: { state: DraftState; onCancel: () => void }): ReactElement {
  const reading = useReading();
  const { t, user } = reading;
  const replying = !subject ? t("Reply") : isOwn(subject, user) ? t("Reply to yourself") : t("Reply to {name}", { name: senderName(subject, reading) });
  return (
    <div className="about">
      <div>
        <b dir="auto">{mode === "edit" ? t("Edit message") : replying}</b>
        <span dir="auto">{subject && summarize(subject.body, t)}</span>
      </div>
      <IconButton icon="close" label={t("Cancel")} onClick={onCancel} />
    </div>
  );
}
