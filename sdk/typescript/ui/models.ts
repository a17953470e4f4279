/** The models that all views of one client share. */
import type { ChatClient } from "../client/types.ts";
import { Draft, draftKey } from "./draft.ts";
import { FileLimit } from "./file-limit.ts";
import { MessageStore } from "./message-store.ts";
import { Names } from "./names.ts";
import type { Person } from "./people-match.ts";
import { Roster } from "./roster.ts";
import { memoryStorage, type UiStorage } from "./storage.ts";
import { WaitingChanges } from "./waiting-changes.ts";

const all = new WeakMap<ChatClient, ChatModels>();

/** The first call for a client decides the storage. Make it directly after `openClient`, so that no failed change is missed. */
export function modelsOf(chat: ChatClient, storage?: () => UiStorage): ChatModels {
  const models = all.get(chat) ?? new ChatModels(chat, (storage ?? memoryStorage)());
  all.set(chat, models);
  return models;
}

export class ChatModels {
  readonly chat: ChatClient;
  readonly storage: UiStorage;
  readonly messages: MessageStore;
  readonly names: Names;
  readonly changes: WaitingChanges;
  readonly fileLimit: FileLimit;
  readonly #drafts = new Map<string, Draft>();
  readonly #rosters = new Map<string, Roster>();
  #listing: Promise<void> | undefined;

  constructor(chat: ChatClient, storage: UiStorage) {
    this.chat = chat;
    this.storage = storage;
    this.messages = new MessageStore(chat);
    this.names = new Names(chat, storage);
    this.changes = new WaitingChanges(chat, storage);
    this.fileLimit = new FileLimit(chat, storage);
  }

  /** The draft of a conversation, or of its thread with this first message. */
  draft(place: string, thread?: number): Draft {
    const key = draftKey(place, thread);
    const draft = this.#drafts.get(key) ?? new Draft(this, place, thread);
    this.#drafts.set(key, draft);
    return draft;
  }

  /** The text of a conversation's draft, for a list. */
  draftText(place: string): string {
    return this.storage.read(`draft/${place}`) ?? "";
  }

  /** Whether closing the application now would lose files that the user has chosen. */
  get isPreparingFiles(): boolean {
    return !this.chat.signedOut && [...this.#drafts.values()].some((draft) => draft.isPreparingFiles);
  }

  roster(place: string): Roster {
    const roster = this.#rosters.get(place) ?? new Roster(this.chat, place);
    this.#rosters.set(place, roster);
    return roster;
  }

  /** The user's contacts, and whoever has been shown by name or as a member. The server has no directory of users. */
  knownPeople(): Person[] {
    const contacts = this.chat.conversations().flatMap(({ with: other, last }) => other ?? (last && !last.system ? last.from : []));
    const members = [...this.#rosters.values()].at(-1)?.state.members?.map(({ user }) => user) ?? [];
    return [...new Set([...contacts, ...members, ...this.names.profiles.namedUsers()])].map(this.names.personOf);
  }

  /** Fetches the rest of the list of conversations. Callers share one run. */
  loadAllConversations(): Promise<void> {
    const load = async (): Promise<void> => {
      while (await this.chat.loadConversations());
    };
    this.#listing ??= load().finally(() => {
      this.#listing = undefined;
    });
    return this.#listing;
  }
}
