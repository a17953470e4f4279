/**
 * What a user is writing in one conversation or thread: text, mentions, files, and the message that it answers or edits.
 *
 * Every change is stored at once. A message that is being sent stays in the stored draft until the outbox has it, so that no restart loses it.
 */
import { bodyFiles, bodyMentions, FILES_MAX } from "../client/bodies.ts";
import type { ClientMessage } from "../client/types.ts";
import { albumOf, forAlbum, type OutgoingFile, sendAlbum } from "./album.ts";
import { fileName, makeBody, textOf } from "./body.ts";
import type { ShownMessage } from "./change-effects.ts";
import { defined } from "./defined.ts";
import { type ChosenFile, type DraftFile, FileSlot, type StoredFile } from "./draft-files.ts";
import { begunMention, joined, type Mention, type MentionText, mentionedUsers, mentionText, NO_TEXT, withMention, withText } from "./mention-text.ts";
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";
import { bestFirst, type Person } from "./people-match.ts";
import { otherOf } from "./place.ts";
import { readJson } from "./storage.ts";
import { UserError } from "./translate.ts";
import { QUEUED } from "./waiting-changes.ts";

export interface DraftState {
  /** In the field: that of the edit, if there is one. */
  readonly text: string;
  readonly files: readonly DraftFile[];
  readonly mode: "new" | "reply" | "edit";
  /** The message that is being answered or edited, as it is now. Absent while it is being fetched. */
  readonly subject: ClientMessage | undefined;
  /** Set when the subject has been deleted, which has ended this mode. The next change clears it. */
  readonly lost: "reply" | "edit" | undefined;
  readonly canSend: boolean;
}

/** `original` is the text that it began with. */
interface Edit extends MentionText {
  readonly cseq: number;
  readonly original: string;
}

interface Outgoing extends MentionText {
  readonly replyTo?: number | undefined;
  readonly files: readonly FileSlot[];
}

/** Stored beside the text. */
interface Details {
  readonly mentions?: readonly Mention[];
  readonly replyTo?: number | undefined;
  readonly files?: readonly StoredFile[];
  readonly edit?: Edit | undefined;
}

const EMPTY: Outgoing = { ...NO_TEXT, files: [] };

export function draftKey(place: string, thread: number | undefined): string {
  return thread === undefined ? place : `thread ${thread} ${place}`;
}

export class Draft extends Model<DraftState> {
  readonly #models: ChatModels;
  readonly #place: string;
  readonly #thread: number | undefined;
  readonly #keys: readonly [text: string, details: string];
  #message = EMPTY;
  /** While it is set, {@link #message} waits. */
  #edit: Edit | undefined;
  #lost: DraftState["lost"];
  /** What has left the field, and the outbox has not stored yet. */
  #leaving: readonly Outgoing[] = [];
  /** It resolves when the latest of those has its place in the outbox. */
  #placed: Promise<unknown> | undefined;
  /** The stored values, as they were last read or written here. */
  #stored = "";

  constructor(models: ChatModels, place: string, thread: number | undefined) {
    super();
    this.#models = models;
    this.#place = place;
    this.#thread = thread;
    this.#keys = [`draft/${draftKey(place, thread)}`, `draft-details/${draftKey(place, thread)}`];
    this.#load();
  }

  get isPreparingFiles(): boolean {
    return [this.#message, ...this.#leaving].some(({ files }) => files.some(({ stored, value }) => !stored && !value.error));
  }

  /** Takes what the user has typed, and tells the others that they are typing. */
  setText(text: string, caret?: number): void {
    this.#setContent(withText(this.#content, text, caret));
    if (text !== "" && !this.#edit) this.#models.chat.typing(this.#place);
  }

  /** The members that the `@word` before the caret can mean, the best first. Subscribe to the roster while the text has an `@`. */
  completions(caret: number): Person[] {
    const begun = begunMention(this.#content.text, caret);
    return begun ? bestFirst(begun.prefix, this.#members(), "wordPrefix") : [];
  }

  /** Replaces the `@word` before the caret. Returns the new position of the caret. */
  mention(person: Person, caret: number): number {
    const at = begunMention(this.#content.text, caret)?.at ?? caret;
    this.#setContent(withMention(this.#content, person, at, caret));
    return at + person.name.length + "@ ".length;
  }

  reply(cseq: number): void {
    this.#edit = undefined;
    this.#update({ replyTo: cseq });
  }

  edit({ cseq, body }: ClientMessage): void {
    this.#edit = { ...this.#contentOf(body), cseq: defined(cseq), original: textOf(body) };
    this.#update({});
  }

  /** Ends the edit, or else the reply. What was written before an edit returns. */
  cancel(): void {
    const replyTo = this.#edit && this.#message.replyTo;
    this.#edit = undefined;
    this.#update({ replyTo });
  }

  /** Adds the files that it can, and then throws a `UserError` if it has left any out. One that is too large gets an `error`. */
  attach(files: readonly (ChosenFile | OutgoingFile)[]): void {
    const chosen = files.map((file): ChosenFile => ("prepare" in file ? file : { name: file.name, size: file.id.size, prepare: async () => file }));
    const [usable, room] = [chosen.filter(({ size }) => size > 0), Math.max(0, FILES_MAX - this.#message.files.length)];
    const slots = usable.slice(0, room).map(({ name, size, prepare }) => {
      const checked = async (): Promise<OutgoingFile> => {
        const file = await prepare();
        await this.#models.fileLimit.check(this.#place, file.id);
        return file;
      };
      return this.#slot({ name, size, prepare: checked });
    });
    this.#update({ files: [...this.#message.files, ...slots] });
    if (usable.length > room) throw new UserError("You can attach up to {count} files at a time.", { count: FILES_MAX });
    const empty = chosen.find(({ size }) => size === 0);
    if (empty) throw new UserError("{name} is empty, and cannot be sent.", { name: fileName(empty.name) });
  }

  remove({ key }: DraftFile): void {
    void this.#message.files.find(({ value }) => value.key === key)?.discard();
    this.#update({ files: this.#message.files.filter(({ value }) => value.key !== key) });
  }

  /** Empties the field at once, so that a second tap sends nothing. It resolves when the outbox has the message or the edit. If it rejects, all is back. */
  async send(): Promise<void> {
    if (!this.#canSend) return;
    if (this.#edit) return this.#sendEdit(this.#edit);
    const message = this.#message;
    const caption = { text: message.text.trim(), mentions: this.#mentioned(message), re: message.replyTo ?? this.#thread };
    this.#leaving = [...this.#leaving, message];
    this.#update({ ...EMPTY, replyTo: undefined });
    const enqueue = (): { stored: Promise<void> } => {
      if (message.files.some(({ value }) => !value.file)) throw new UserError("Remove the file that cannot be sent.");
      return { stored: sendAlbum(this.#models.chat, this.#place, caption, message.files.map(({ value }) => defined(value.file))) };
    };
    // A later text must not overtake photos that are still being prepared.
    const placed = Promise.allSettled([this.#placed, ...message.files.map(({ ready }) => ready)]).then(enqueue);
    this.#placed = placed;
    try {
      await (await placed).stored;
      for (const slot of message.files) void slot.discard();
    } catch (error) {
      this.#message = merged([message, this.#message]);
      throw error;
    } finally {
      this.#leaving = this.#leaving.filter((other) => other !== message);
      this.#update({});
    }
  }

  /** Withdraws a message that is `sending`, with the rest of its album, and puts its text back. False: it is too late. */
  async unsend(message: ClientMessage): Promise<boolean> {
    const { chat } = this.#models;
    const parts = albumOf(chat, this.#place, message).filter(({ state }) => state === "sending");
    const withdrawn = parts.map(({ body, re }) => ({ ...this.#contentOf(body), replyTo: re === this.#thread ? undefined : re, files: [] }));
    if (parts.length > 0) this.#update(merged([...withdrawn, this.#message]));
    await forAlbum(chat, this.#place, message, "cancel");
    return parts.length > 0;
  }

  protected compute(): DraftState {
    const mode = this.#edit ? "edit" : this.#message.replyTo === undefined ? "new" : "reply";
    const files = this.#edit ? [] : this.#message.files.map(({ value }) => value);
    return { text: this.#content.text, files, mode, subject: this.#subject, lost: this.#lost, canSend: this.#canSend };
  }

  protected override start(): Stop[] {
    // Another tab may have changed it.
    if (this.#leaving.length === 0 && !this.isPreparingFiles) this.#load();
    this.#followSubject();
    return [this.#models.messages.listen(() => this.#followSubject())];
  }

  get #content(): MentionText {
    return this.#edit ?? this.#message;
  }

  get #subject(): ShownMessage | undefined {
    const cseq = this.#edit?.cseq ?? this.#message.replyTo;
    const message = cseq === undefined ? undefined : this.#models.messages.readable(this.#place, cseq);
    return message && this.#models.changes.message(this.#place, message);
  }

  get #canSend(): boolean {
    return this.#content.text.trim() !== "" || (this.#edit ? bodyFiles(this.#subject?.body) : this.#message.files).length > 0;
  }

  #followSubject(): void {
    const [edit, subject] = [this.#edit, this.#subject];
    const cseq = edit?.cseq ?? this.#message.replyTo;
    if (cseq !== undefined && this.#models.messages.isGone(this.#place, cseq)) {
      // What the user has typed into an edit is kept as a new message.
      if (edit && edit.text !== edit.original) this.#message = merged([this.#message, { text: edit.text, mentions: edit.mentions, files: [] }]);
      this.cancel();
      this.#lost = edit ? "edit" : "reply";
    } else if (edit && subject && !subject.deleted && edit.text === edit.original && textOf(subject.body) !== edit.original) {
      // Another device has edited it, and the user has changed nothing here yet.
      this.edit(subject);
    }
    this.changed();
  }

  async #sendEdit(edit: Edit): Promise<void> {
    const body = this.#subject?.body;
    // Without the body, the edit would drop its files and other fields.
    if (body === undefined) throw new UserError("The message is not loaded. Try again when you are connected.");
    const [text, mentions] = [edit.text.trim(), this.#mentioned(edit)];
    const isChanged = text !== textOf(body) || mentions.some((user) => !bodyMentions(body).includes(user));
    this.#edit = undefined;
    this.changed();
    try {
      if (isChanged) await this.#models.chat.edit(this.#place, edit.cseq, makeBody(text, mentions, body), QUEUED);
    } catch (error) {
      this.#edit ??= edit;
      throw error;
    } finally {
      this.#update({});
    }
  }

  #contentOf(body: unknown): MentionText {
    return mentionText(textOf(body), bodyMentions(body).map(this.#models.names.personOf));
  }

  #mentioned(content: MentionText): string[] {
    return mentionedUsers(content, content.text.includes("@") ? this.#members() : []);
  }

  /** Until the list of members is there, the stored one and the senders of the loaded messages stand in. */
  #members(): Person[] {
    const [{ chat, names }, place] = [this.#models, this.#place];
    const other = otherOf(chat, place);
    const members = other === undefined ? this.#models.roster(place).state.members?.map(({ user }) => user) : [other];
    const users = members ?? new Set([...(chat.knownMembers(place) ?? []), ...chat.messages(place).flatMap(({ from, system }) => (system ? [] : [from]))]);
    return [...users].filter((user) => user !== chat.user).map(names.personOf);
  }

  #slot(source: ChosenFile | StoredFile): FileSlot {
    return new FileSlot(this.#models.storage, source, () => this.#update({}));
  }

  #setContent(content: MentionText): void {
    if (this.#edit) this.#edit = { ...this.#edit, ...content };
    this.#update(this.#edit ? {} : content);
  }

  #update(fields: Partial<Outgoing>): void {
    this.#message = { ...this.#message, ...fields };
    this.#lost = undefined;
    const { text, mentions, replyTo, files: slots } = merged([...this.#leaving, this.#message]);
    const files = slots.flatMap(({ stored }) => stored ?? []);
    const hasDetails = mentions.length + files.length > 0 || replyTo !== undefined || this.#edit;
    const values = [text || undefined, hasDetails ? JSON.stringify({ mentions, replyTo, files, edit: this.#edit } satisfies Details) : undefined];
    if (!this.#models.chat.signedOut) for (const [index, key] of this.#keys.entries()) this.#models.storage.write(key, values[index]);
    this.#stored = this.#read();
    this.changed();
  }

  #load(): void {
    const { storage } = this.#models;
    if (this.#read() === this.#stored) return;
    this.#stored = this.#read();
    const { mentions = [], replyTo, files = [], edit } = readJson<Details>(storage, this.#keys[1]) ?? {};
    this.#message = { text: storage.read(this.#keys[0]) ?? "", mentions, replyTo, files: files.map((file) => this.#slot(file)) };
    this.#edit = edit;
  }

  #read(): string {
    return JSON.stringify(this.#keys.map((key) => this.#models.storage.read(key)));
  }
}

function merged(parts: readonly Outgoing[]): Outgoing {
  const { text, mentions } = joined(parts);
  return { text, mentions, replyTo: parts.find(({ replyTo }) => replyTo !== undefined)?.replyTo, files: parts.flatMap(({ files }) => files) };
}
