/** Hooks for the models of `chatcells/ui`. Each returns the model's state, and the model for its actions. */
import { useCallback, useMemo, useSyncExternalStore } from "react";
import type { ClientMessage } from "../client/types.ts";
import { Access, type AccessState } from "../ui/access.ts";
import type { ShownConversation } from "../ui/change-effects.ts";
import { ChatList, type ListState } from "../ui/chat-list.ts";
import type { Draft, DraftState } from "../ui/draft.ts";
import { History } from "../ui/history.ts";
import { MessageWindow, type WindowState } from "../ui/message-window.ts";
import type { Model } from "../ui/model.ts";
import { type ChatModels, modelsOf } from "../ui/models.ts";
import type { NamesState } from "../ui/names.ts";
import { PeoplePicker, type PickerState } from "../ui/people-picker.ts";
import { RoomSource } from "../ui/room.ts";
import type { RosterState } from "../ui/roster.ts";
import { MessageSearch, type SearchState } from "../ui/search.ts";
import { ThreadSource } from "../ui/thread.ts";
import type { WaitingChanges, WaitingState } from "../ui/waiting-changes.ts";
import { useChat, useConversation } from "./client.ts";

const NEVER = (): (() => void) => () => {};

export function useModels(): ChatModels {
  return modelsOf(useChat());
}

/** Follows any model. While `isActive` is false, it does not subscribe, so the model fetches nothing. */
export function useModel<M extends Model<object>>(model: M, isActive = true): [M["state"], M] {
  const read = (): M["state"] => model.state;
  return [useSyncExternalStore(isActive ? model.subscribe : NEVER, read, read), model];
}

/** The component renders again when a name arrives, and once a minute. */
export function useNames(): NamesState {
  return useModel(useModels().names)[0];
}

export function useWaitingChanges(): [WaitingState, WaitingChanges] {
  return useModel(useModels().changes);
}

/** Like `useConversation`, with the effect of the changes that wait in the outbox. */
export function useShownConversation(place: string): ShownConversation | undefined {
  const [conversation, [, changes]] = [useConversation(place), useWaitingChanges()];
  return conversation && changes.conversation(conversation);
}

export function useDraft(place: string, thread?: number): [DraftState, Draft] {
  const [state, draft] = useModel(useModels().draft(place, thread));
  // The completions depend on both.
  useNames();
  useRoster(place, state.text.includes("@"));
  return [state, draft];
}

export function useRoster(place: string, isActive = true): RosterState {
  return useModel(useModels().roster(place), isActive)[0];
}

/** Call it in the view of an open conversation. */
export function useAccess(place: string): AccessState["access"] {
  const models = useModels();
  return useModel(useMemo(() => new Access(models, place), [models, place]))[0].access;
}

/** One message from anywhere in a conversation. `undefined`: it is deleted, or is being fetched. */
export function useMessage(place: string, cseq: number | undefined): ClientMessage | undefined {
  const { messages } = useModels();
  const read = (): ClientMessage | undefined => (cseq === undefined ? undefined : messages.readable(place, cseq));
  return useSyncExternalStore(useCallback((changed) => messages.listen(changed), [messages]), read, read);
}

export function useMessageWindow(place: string): [WindowState, MessageWindow<History>] {
  const models = useModels();
  return useModel(useMemo(() => new MessageWindow(models, new History(models, place)), [models, place]));
}

export function useThreadWindow(place: string, root: number): [WindowState, MessageWindow<ThreadSource>] {
  const models = useModels();
  return useModel(useMemo(() => new MessageWindow(models, new ThreadSource(models, place, root)), [models, place, root]));
}

/** Views an open group while the component is mounted. `window.source.room` has its name and status. */
export function useRoomWindow(conv: string): [WindowState, MessageWindow<RoomSource>] {
  const models = useModels();
  return useModel(useMemo(() => new MessageWindow(models, new RoomSource(models.chat, conv)), [models, conv]));
}

export function useSearch(query: string, scope?: string): [SearchState, MessageSearch] {
  const [models, wanted] = [useModels(), query.trim()];
  return useModel(useMemo(() => new MessageSearch(models, wanted, scope), [models, wanted, scope]));
}

export function usePeoplePicker(group?: string): [PickerState, PeoplePicker] {
  const models = useModels();
  return useModel(useMemo(() => new PeoplePicker(models, group), [models, group]));
}

export function useChatList(): [ListState, ChatList] {
  const models = useModels();
  return useModel(useMemo(() => new ChatList(models), [models]));
}
