/** Writes a message: text, mentions and files, as a new message, a reply or an edit. The draft is kept for each conversation. */
import { type ReactElement, type ReactNode, useEffect, useRef, useState } from "react";
import { Platform, Pressable, StyleSheet, type TextInputInstance, View } from "react-native";
import { bodyFiles, bodyMentions, FILES_MAX } from "../client/bodies.ts";
import type { ClientMessage } from "../client/types.ts";
import { useChat, useConversation } from "../react/index.ts";
import { type Attachment, makeBody, textOf } from "../ui/body.ts";
import { bestFirst, mentionedIn, type Person } from "../ui/people-match.ts";
import { sendRestrictionOf, slowModeOf } from "../ui/permissions.ts";
import { useUi } from "./context.ts";
import { Button, Field, Hint, IconButton, Label } from "./controls.tsx";
import { QUEUED, useMembers, useVoice } from "./hooks.ts";
import { localOf } from "./local.ts";
import { lineOf, senderOf } from "./words.ts";

/** At four bytes a character, it fits the server's 64 KiB. */
const TEXT_LEN_MAX = 16_000;
/** More would hide the conversation above the keyboard. */
const OFFERED_MAX = 4;
const LINES_MAX = 6;
/** The `@word` at the end. The `@` of an email address does not count. */
const BEGUN_MENTION = /(^|[\s(])@([^\s@]{0,128})$/;

/** An entry of a body's `files`, with the content in the place of the IDs. `fileFromUri` makes one. */
export interface OutgoingFile extends Omit<Attachment, "id" | "thumb"> {
  readonly id: Blob;
  readonly thumb?: Blob | undefined;
}

export interface ComposerExtensions {
  /** The entries of the attach menu. `pick` resolves to no files if the user cancels. */
  readonly sources?: readonly { readonly label: string; readonly pick: () => Promise<readonly OutgoingFile[]> }[] | undefined;
  /** Stands in the place of the send button while the draft is empty, for example to record a voice message. */
  readonly renderIdle?: ((send: (file: OutgoingFile) => Promise<void>) => ReactNode) | undefined;
}

export interface ComposerProps extends ComposerExtensions {
  readonly conv: string;
  /** Every message replies to this `cseq`. */
  readonly thread?: number;
  readonly replyTo?: ClientMessage | undefined;
  readonly editing?: ClientMessage | undefined;
  /** The reply or the edit was sent or cancelled. */
  readonly onDone?: () => void;
}

export function Composer(props: ComposerProps): ReactElement {
  const { conv, thread, editing } = props;
  const [chat, { strings, attempt }, conversation] = [useChat(), useUi(), useConversation(conv)];
  if (conversation?.frozen || conversation?.silenced) return <Hint>{conversation.frozen ? strings.frozen : strings.silenced}</Hint>;
  if (sendRestrictionOf(chat, conv) !== undefined) return <Hint>{strings.adminsOnly}</Hint>;
  if (!conversation?.blocked) return <Editor key={`${conv} ${thread} ${editing?.cseq}`} {...props} />;
  return (
    <View>
      <Hint>{strings.blocked}</Hint>
      <Button kind="plain" label={strings.unblock} onPress={() => attempt(chat.block(conversation.with ?? conversation.other ?? "", false, QUEUED))} />
    </View>
  );
}

function Editor({ conv, thread, replyTo, editing, onDone, sources = [], renderIdle }: ComposerProps): ReactElement {
  const [chat, { theme, strings, attempt, showSheet }, voice] = [useChat(), useUi(), useVoice()];
  const draftKey = thread === undefined ? conv : `${conv} ${thread}`;
  const personOf = (user: string): Person => ({ user, name: voice.nameOf(user) });
  const [text, setText] = useState(() => (editing ? textOf(editing.body) : localOf(chat).draft(draftKey)));
  const [files, setFiles] = useState<readonly OutgoingFile[]>([]);
  const [chosen, setChosen] = useState(() => bodyMentions(editing?.body).map(personOf));
  const field = useRef<TextInputInstance>(null);
  const subject = editing ?? replyTo;
  useEffect(() => void (subject && field.current?.focus()), [subject]);

  const members = useMembers(conv, text.includes("@"));
  const people = text.includes("@") ? members.flatMap(({ user }) => (user === chat.user ? [] : [personOf(user)])) : [];
  const begun = BEGUN_MENTION.exec(text)?.[2];
  const offered = begun === undefined ? [] : bestFirst(begun, people, "wordPrefix").slice(0, OFFERED_MAX);

  const change = (next: string): void => {
    setText(next);
    if (!editing) localOf(chat).setDraft(draftKey, next);
  };
  const mention = (person: Person): void => {
    setChosen([...chosen, person]);
    change(`${text.slice(0, text.lastIndexOf("@"))}@${person.name} `);
    field.current?.focus();
  };
  const attach = async (pick: () => Promise<readonly OutgoingFile[]>): Promise<void> => {
    const picked = await pick();
    // Another pick may have ended meanwhile.
    setFiles((files) => [...files, ...picked]);
  };
  const post = async (body: unknown): Promise<void> => {
    await chat.send(conv, body, { re: replyTo?.cseq ?? thread });
    onDone?.();
  };
  const submit = async (): Promise<void> => {
    const mentions = mentionedIn(text, people, chosen);
    if (editing?.cseq !== undefined) {
      await chat.edit(conv, editing.cseq, makeBody(text.trim(), mentions, editing.body), QUEUED);
      return onDone?.();
    }
    if (files.length + files.filter(({ thumb }) => thumb).length > FILES_MAX) throw new RangeError(strings.tooManyFiles(FILES_MAX));
    // Cleared at once, so that a second tap sends nothing and further typing is not lost.
    change("");
    setFiles([]);
    await post(makeBody(text.trim(), mentions, files.length > 0 ? { files } : {})).catch((error) => {
      change(text + localOf(chat).draft(draftKey));
      setFiles(files);
      throw error;
    });
  };
  const isEmpty = text.trim() === "" && files.length === 0 && bodyFiles(editing?.body).length === 0;
  const pause = slowModeOf(chat, conv);
  return (
    <View style={{ backgroundColor: theme.background }}>
      {pause > 0 && (
        <Label scale={0.8} color={theme.muted} style={styles.slowMode}>
          {strings.slowMode(pause)}
        </Label>
      )}
      {offered.map((person) => (
        <Pressable key={person.user} role="button" aria-label={strings.mention(person.name)} onPress={() => mention(person)} style={styles.offer}>
          <Label numberOfLines={1}>@{person.name}</Label>
        </Pressable>
      ))}
      {subject && (
        <Strip title={editing ? strings.editing : strings.replyingTo(senderOf(subject, voice))} text={lineOf(subject, strings)} closeLabel={strings.cancel} onClose={() => onDone?.()} />
      )}
      {files.map((file, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: two files can have the same name, and a strip has no state
        <Strip key={at} title={file.name} text={strings.fileSize(file.id.size)} closeLabel={strings.removeFile(file.name)} onClose={() => setFiles(files.filter((one) => one !== file))} />
      ))}
      <View style={styles.bar}>
        {sources.length > 0 && !editing && chat.features.includes("files") && (
          <IconButton icon="attach" label={strings.attach} onPress={() => showSheet({ title: strings.attach, actions: sources.map(({ label, pick }) => ({ label, run: () => attach(pick) })) })} />
        )}
        <Field
          ref={field}
          label={strings.message}
          multiline
          // A browser's text area does not grow by itself.
          {...(Platform.OS === "web" && { rows: Math.min(LINES_MAX, text.split("\n").length) })}
          maxLength={TEXT_LEN_MAX}
          value={text}
          onChangeText={(next) => {
            change(next);
            if (next !== "" && !editing) chat.typing(conv);
          }}
          style={[styles.field, { maxHeight: LINES_MAX * theme.fontSize * 1.5 }]}
        />
        {isEmpty && !editing && renderIdle && chat.features.includes("files") ? (
          renderIdle((file) => post({ files: [file] }))
        ) : (
          <IconButton icon={editing ? "save" : "send"} isFilled label={editing ? strings.save : strings.send} disabled={isEmpty} onPress={() => attempt(submit())} />
        )}
      </View>
    </View>
  );
}

function Strip({ title, text, closeLabel, onClose }: { title: string; text: string; closeLabel: string; onClose: () => void }): ReactElement {
  const { theme } = useUi();
  return (
    <View style={[styles.strip, { borderColor: theme.accent }]}>
      <View style={styles.field}>
        <Label bold scale={0.85} color={theme.accent} numberOfLines={1}>
          {title}
        </Label>
        <Label scale={0.85} color={theme.muted} numberOfLines={1}>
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
  slowMode: { paddingHorizontal: 20, paddingTop: 6 },
  offer: { minHeight: 44, paddingHorizontal: 20, justifyContent: "center" },
  strip: { flexDirection: "row", alignItems: "center", marginStart: 16, marginEnd: 8, marginTop: 8, paddingStart: 10, borderStartWidth: 3 },
});
