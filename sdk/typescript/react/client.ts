/** React hooks for a {@link ChatClient}. Each re-renders its component only when the value that it returns has changed. */
import { createContext, createElement, type ReactElement, type ReactNode, useCallback, useContext, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { Body, ChatClient, ClientConversation, ClientMessage, Connection, GroupNotice, RoomState, SendDelay, SendOptions, SignOutReason } from "../client/types.ts";
import { followRoom, OPENING_ROOM, type RoomFollower } from "../ui/room.ts";
import { watch } from "./watches.ts";

const Context = createContext<ChatClient | undefined>(undefined);

export interface ChatProviderProps {
  /** From `openClient`. The provider does not close it. */
  readonly client: ChatClient;
  readonly children?: ReactNode;
}

/** Makes a client available to the hooks below it. */
export function ChatProvider({ client, children }: ChatProviderProps): ReactElement {
  return createElement(Context.Provider, { value: client }, children);
}

/** The client, for calls such as `upload` and `search`. It causes no re-render. */
export function useChat(): ChatClient {
  const chat = useContext(Context);
  if (!chat) throw new Error("chatcells hooks must be used inside <ChatProvider>");
  return chat;
}

export function useConnection(): Connection {
  return useValue((chat) => chat.connection);
}

/** Why the user is signed out, or `undefined`. It follows `useChat().signOut()` in any tab, a revocation and a ban. */
export function useSignedOut(): SignOutReason | undefined {
  return useValue((chat) => chat.signedOut);
}

/** The loaded conversations, newest activity first. `useChat().loadConversations()` fetches more. */
export function useConversations(): readonly ClientConversation[] {
  return useValue((chat) => chat.conversations());
}

export function useConversation(conv: string): ClientConversation | undefined {
  return useValue((chat) => chat.conversation(conv));
}

/** The number of unread messages in all conversations that are not muted. */
export function useUnread(): number {
  return useValue((chat) => chat.unread);
}

/** The users whom this user has blocked, sorted. */
export function useBlockedUsers(): readonly string[] {
  return useValue((chat) => chat.blockedUsers());
}

/** The changes of members, name and timer beside the loaded messages. `loadOlder` fetches them with the messages. */
export function useNotices(conv: string): readonly GroupNotice[] {
  return useValue((chat) => chat.notices(conv));
}

export interface Messages {
  /** Ascending, followed by the outbox. The text of a `streaming` message grows as it arrives. */
  readonly messages: readonly ClientMessage[];
  send(body: Body, options?: SendOptions): Promise<ClientMessage>;
  /** Fetches the previous page, and resolves to whether more exist. */
  loadOlder(): Promise<boolean>;
  /** Marks the messages up to this `cseq` as read. The hook never does that by itself, because it cannot know what the user sees. */
  markRead(upto: number): void;
}

/** The functions keep their identity until `conv` changes. */
export function useMessages(conv: string): Messages {
  const chat = useChat();
  const messages = useValue((chat) => chat.messages(conv));
  const actions = useMemo<Omit<Messages, "messages">>(
    () => ({
      send: (body, options) => chat.send(conv, body, options),
      loadOlder: () => chat.loadOlder(conv),
      markRead: (upto) => chat.markRead(conv, upto),
    }),
    [chat, conv],
  );
  return useMemo(() => ({ messages, ...actions }), [messages, actions]);
}

/** Set while the server postpones the messages to this conversation, for example in slow mode. */
export function useSendDelay(conv: string): SendDelay | undefined {
  return useValue((chat) => chat.sendDelay(conv));
}

export interface Room extends RoomState {
  /** Fetches the previous page, and resolves to whether more exist. */
  loadOlder(): Promise<boolean>;
  /** Makes the user a member. `useConversation(conv)` then returns the group. */
  join(): Promise<void>;
}

/** Views an open group while the component is mounted. It is `catching-up` until it has a connection, and `ended` if the server refuses. */
export function useRoom(conv: string): Room {
  const chat = useChat();
  const [current, setCurrent] = useState<{ chat: ChatClient; conv: string; follower: RoomFollower; state: RoomState }>();
  useEffect(() => {
    const follower = followRoom(chat, conv, (state) => setCurrent({ chat, conv, follower, state }));
    return () => follower.close();
  }, [chat, conv]);
  const { follower, state = OPENING_ROOM } = current?.chat === chat && current.conv === conv ? current : {};
  const loadOlder = useCallback(async () => (await follower?.loadOlder()) ?? false, [follower]);
  const join = useCallback(() => chat.join(conv), [chat, conv]);
  return useMemo(() => ({ ...state, loadOlder, join }), [state, loadOlder, join]);
}

/** Calls `onSignal` for each signal in a conversation or a viewed room, and returns a function that sends one. It causes no re-render. */
export function useSignals(conv: string, onSignal?: (signal: { readonly from: string; readonly data: unknown }) => void): (data: unknown) => void {
  const chat = useChat();
  const listener = useRef(onSignal);
  useEffect(() => {
    listener.current = onSignal;
  });
  useEffect(
    () =>
      chat.listen((update) => {
        if (update.kind === "signal" && update.conv === (chat.conversation(conv)?.id ?? conv)) listener.current?.({ from: update.from, data: update.data });
      }),
    [chat, conv],
  );
  return useCallback((data) => chat.signal(conv, data), [chat, conv]);
}

export interface Typing {
  /** The other users who are typing. */
  readonly users: readonly string[];
  /** Call it on every key press. The client throttles it. */
  notify(): void;
}

export function useTyping(conv: string): Typing {
  const chat = useChat();
  const users = useValue((chat) => chat.whoTypes(conv));
  const notify = useCallback(() => chat.typing(conv), [chat, conv]);
  return useMemo(() => ({ users, notify }), [users, notify]);
}

/**
 * Watches a user while the component is mounted. The result is `undefined` while the presence is unknown.
 *
 * The hooks of one client share its list of at most 200 watched users, so do not also call `watch`.
 */
export function usePresence(user: string | undefined): ReturnType<ChatClient["presence"]> {
  const chat = useChat();
  useEffect(() => (user === undefined ? undefined : watch(chat, user)), [chat, user]);
  return useValue((chat) => (user === undefined ? undefined : chat.presence(user)));
}

/** The client returns the same object until its content changes, which is what `useSyncExternalStore` requires. */
function useValue<T>(read: (chat: ChatClient) => T): T {
  const chat = useChat();
  const subscribe = useCallback((changed: () => void) => chat.listen(() => changed()), [chat]);
  const snapshot = () => read(chat);
  return useSyncExternalStore(subscribe, snapshot, snapshot);
}
