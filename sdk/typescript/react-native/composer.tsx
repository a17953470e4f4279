/** Writes a message: text, mentions and files, as a new message, a reply or an edit. It shows the `Draft` of its conversation or thread. */
import { type ReactElement, type ReactNode, useEffect, useRef, useState } from "react";
import { Platform, Pressable, ScrollView, StyleSheet, type TextInputInstance, View } from "react-native";
import { useChat, useDraft, useShownConversation } from "../react/index.ts";
import type { OutgoingFile } from "../ui/album.ts";
import type { ChosenFile } from "../ui/draft-files.ts";
import type { Person } from "../ui/people-match.ts";
import { sendRestrictionOf, slowModeOf } from "../ui/permissions.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import { useUi } from "./context.ts";
import { Button, Field, Hint, IconButton, Label } from "./controls.tsx";
import { usePlace, useVoice } from "./hooks.ts";
import { lineOf, senderOf } from "./words.ts";

/** At four bytes a character, it fits the server's 64 KiB. */
const TEXT_LEN_MAX = 16_000;
/** More would hide the conversation above the keyboard. */
const OFFERED_MAX = 4;
const LINES_MAX = 6;

export interface ComposerExtensions {
  /** The entries of the attach menu. `pick` resolves to no files if the user cancels. `fileFromUri` makes a file's `id`. */
  readonly sources?: readonly { readonly label: string; readonly pick: () => Promise<readonly (ChosenFile | OutgoingFile)[]> }[] | undefined;
  /** Stands in the place of the send button while the draft is empty, for example to record a voice message. */
  readonly renderIdle?: ((send: (file: OutgoingFile) => Promise<void>) => ReactNode) | undefined;
}

export interface ComposerProps extends ComposerExtensions {
  readonly conv: string;
  /** Every message replies to this `cseq`. */
  readonly thread?: number;
}

export function Composer(props: ComposerProps): ReactElement {
  const conv = usePlace(props.conv);
  const [chat, { strings, attempt }, conversation] = [useChat(), useUi(), useShownConversation(conv)];
  if (conversation?.frozen || conversation?.silenced) return <Hint>{conversation.frozen ? strings.frozen : strings.silenced}</Hint>;
  if (sendRestrictionOf(chat, conv) !== undefined) return <Hint>{strings.adminsOnly}</Hint>;
  if (!conversation?.blocked) return <Editor key={`${conv} ${props.thread}`} {...props} conv={conv} />;
  return (
    <View>
      <Hint>{strings.blocked}</Hint>
      <Button kind="plain" label={strings.unblock} onPress={() => attempt(chat.block(conversation.with ?? conversation.other ?? "", false, QUEUED))} />
    </View>
  );
}

function Editor({ conv, thread, sources = [], renderIdle }: ComposerProps): ReactElement {
  const [chat, { theme, strings, attempt, showSheet }, voice] = [useChat(), useUi(), useVoice()];
  const [{ text, files, mode, subject, lost, canSend }, draft] = useDraft(conv, thread);
  const [selected, setSelected] = useState(Infinity);
  const caret = Math.min(selected, text.length);
  const field = useRef<TextInputInstance>(null);
  const cseq = subject?.cseq;
  useEffect(() => void (mode !== "new" && cseq !== undefined && field.current?.focus()), [mode, cseq]);

  const change = (next: string): void => {
    // What follows the selection is unchanged. The new selection is reported only later.
    const at = Math.max(0, caret + next.length - text.length);
    draft.setText(next, at);
    setSelected(at < next.length ? at : Infinity);
  };
  const mention = (person: Person): void => {
    setSelected(draft.mention(person, caret));
    field.current?.focus();
  };
  const sendFile = async (file: OutgoingFile): Promise<void> => {
    draft.attach([file]);
    await draft.send();
  };
  const [isEditing, hasFiles, pause] = [mode === "edit", chat.features.includes("files"), slowModeOf(chat, conv)];
  const remark = lost ? strings.subjectLost[lost] : pause > 0 && strings.slowMode(pause);
  const choices = sources.map(({ label, pick }) => ({ label, run: async () => draft.attach(await pick()) }));
  return (
    <View style={{ backgroundColor: theme.background }}>
      {remark && (
        <Label scale={0.8} color={theme.muted} style={styles.remark}>
          {remark}
        </Label>
      )}
      {draft.completions(caret).slice(0, OFFERED_MAX).map((person) => (
        <Pressable key={person.user} role="button" aria-label={`${strings.mention(person.name)}, ${person.user}`} onPress={() => mention(person)} style={styles.offer}>
          <Label numberOfLines={1}>
            @{person.name} {person.name !== person.user && <Label color={theme.muted}>{person.user}</Label>}
          </Label>
        </Pressable>
      ))}
      {mode !== "new" && (
        <Strip
          title={isEditing ? strings.editing : subject ? strings.replyingTo(senderOf(subject, voice)) : strings.reply}
          text={subject ? lineOf(subject, strings) : strings.earlierMessage}
          closeLabel={strings.cancel}
          onClose={() => draft.cancel()}
        />
      )}
      <ScrollView style={styles.files} keyboardShouldPersistTaps="handled">
        {files.map((one) => (
          <Strip
            key={one.key}
            title={one.name}
            text={one.error ? strings.fileFailed(one) : one.file ? strings.fileSize(one.file.id.size) : strings.preparing}
            isFailed={!!one.error}
            closeLabel={strings.removeFile(one.name)}
            onClose={() => draft.remove(one)}
          />
        ))}
      </ScrollView>
      <View style={styles.bar}>
        {choices.length > 0 && !isEditing && hasFiles && <IconButton icon="attach" label={strings.attach} onPress={() => showSheet({ title: strings.attach, actions: choices })} />}
        <Field
          ref={field}
          label={strings.message}
          multiline
          // A browser's text area does not grow by itself.
          {...(Platform.OS === "web" && { rows: Math.min(LINES_MAX, text.split("\n").length) })}
          maxLength={TEXT_LEN_MAX}
          value={text}
          onChangeText={change}
          onSelectionChange={({ nativeEvent }) => setSelected(nativeEvent.selection.end)}
          style={[styles.field, { maxHeight: LINES_MAX * theme.fontSize * 1.5 }]}
        />
        {!canSend && !isEditing && renderIdle && hasFiles ? (
          renderIdle(sendFile)
        ) : (
          <IconButton icon={isEditing ? "save" : "send"} isFilled label={isEditing ? strings.save : strings.send} disabled={!canSend} onPress={() => attempt(draft.send())} />
        )}
      </View>
    </View>
  );
}

function Strip({ title, text, isFailed, closeLabel, onClose }: { title: string; text: string; isFailed?: boolean; closeLabel: string; onClose: () => void }): ReactElement {
  const { theme } = useUi();
  return (
    <View style={[styles.strip, { borderColor: theme.accent }]}>
      <View style={styles.field}>
        <Label bold scale={0.85} color={theme.accent} numberOfLines={1} ellipsizeMode="middle">
          {title}
        </Label>
        <Label scale={0.85} color={isFailed ? theme.danger : theme.muted} numberOfLines={isFailed ? undefined : 1}>
          {text}
        </Label>
      </View>
      <IconButton icon="close" label={closeLabel} onPress={onClose} />
    </View>
  );
}

const styles = StyleSheet.create({
  bar: { flexDirection: "row", alignItems: "flex-end", gap: 6, padding: 8 },
  field: { flex: 1 },
  files: { flexGrow: 0, maxHeight: 180 },
  remark: { paddingHorizontal: 20, paddingTop: 6 },
  offer: { minHeight: 44, paddingHorizontal: 20, justifyContent: "center" },
  strip: { flexDirection: "row", alignItems: "center", marginStart: 16, marginEnd: 8, marginTop: 8, paddingStart: 10, borderStartWidth: 3 },
});
