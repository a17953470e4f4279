/** One conversation: who it is with, its pins, its messages, its composer and its threads. */
import { type ReactElement, type ReactNode, useCallback, useEffect, useMemo, useRef, useState } from "react";
import { flushSync } from "react-dom";
import { useAccess, useChat, useMessageWindow, useModels, usePresence, useShownConversation } from "../react/index.ts";
import { type AccessState, otherOf, placeOf, sendRestrictionOf, titleOf } from "../ui/index.ts";
import { Announcer } from "./announcer.tsx";
import { ChatMenuButton } from "./chat-menu.tsx";
import { Composer } from "./composer.tsx";
import { DelayBar } from "./connection-bar.tsx";
import { useClientValue, useFeature, useIsLive, useReading, useUi } from "./context.ts";
import { Heading, IconButton, Main } from "./controls.tsx";
import { MembersDialog } from "./members.tsx";
import type { MessageHost } from "./message-host.ts";
import { MessageList } from "./message-list.tsx";
import { Face, useTypingText } from "./people.tsx";
import { PinBar } from "./pin-bar.tsx";
import { Room } from "./room.tsx";
import { isVisible } from "./scroller.tsx";
import { Thread } from "./thread.tsx";
import { lastSeen } from "./time.tsx";
import { useDropArea } from "./tray.tsx";
import { WaitingBar } from "./waiting.tsx";

export interface ChatViewProps {
  /** A conversation's ID, or `user:NAME`. */
  readonly conv: string;
  /** Each new object shows that message, such as a search result. Without it, the view opens at the first unread one. */
  readonly reveal?: { readonly cseq: number } | undefined;
  /** The user wants to return to the list, or has left the group. */
  readonly onBack?: (() => void) | undefined;
  /** With it, the header has a button that starts a search in this conversation. */
  readonly onSearch?: (() => void) | undefined;
}

type ViewProps = ChatViewProps & AccessState & { readonly name: string };

export function ChatView(props: ChatViewProps): ReactElement {
  const place = usePlace(props.conv);
  return <Gate key={place} {...props} conv={place} />;
}

/** A direct conversation has one name in drafts and in the outbox, also if a link gives its ID. */
export function usePlace<Conv extends string | undefined>(conv: Conv): Conv | string {
  const chat = useChat();
  return useClientValue(() => {
    const conversation = conv === undefined ? undefined : chat.conversation(conv);
    return conversation ? placeOf(conversation) : conv;
  });
}

function Gate(props: ChatViewProps): ReactElement {
  const [reading, access, conversation, hasRooms] = [useReading(), useAccess(props.conv), useShownConversation(props.conv), useFeature("apps")];
  // A group keeps its name for a user who is out of it.
  const [known, setKnown] = useState(conversation);
  if (conversation && conversation.name !== known?.name) setKnown(conversation);
  const view = <View {...props} access={access} name={access === "new" ? reading.t("New chat") : titleOf(props.conv, conversation ?? known, reading)} />;
  return access === "out" && hasRooms ? <Room conv={props.conv} onBack={props.onBack} fallback={view} /> : view;
}

function View(props: ViewProps): ReactElement {
  const [models, { t, notify }, { conv: place, reveal, access, name }] = [useModels(), useUi(), props];
  const [[state, window], hasThreads] = [useMessageWindow(place), useFeature("search")];
  const [thread, setThread] = useState<number>();
  const [column, field, draft] = [useRef<HTMLDivElement>(null), useRef<HTMLTextAreaElement>(null), models.draft(place)];
  const isGroup = otherOf(models.chat, place) === undefined && access !== "new";
  const jumpTo = useCallback(
    (cseq: number): void => {
      if (!isVisible(column.current)) setThread(undefined);
      void window.jumpTo(cseq).then((isThere) => isThere || notify(t("That message was deleted, or could not be loaded.")));
    },
    [window, notify, t, column],
  );
  const host = useMemo(
    (): MessageHost => ({ place, window, draft, isGroup, jumpTo, focusComposer: () => field.current?.focus(), openThread: hasThreads ? setThread : undefined }),
    [place, window, draft, isGroup, jumpTo, hasThreads, field],
  );
  useEffect(() => void (reveal && jumpTo(reveal.cseq)), [reveal, jumpTo]);
  useEffect(() => models.chat.listen((update) => update.kind === "cleared" && update.conv === models.chat.conversation(place)?.id && setThread(undefined)), [models, place]);
  const closeThread = (): void => {
    flushSync(() => setThread(undefined));
    (column.current?.querySelector<HTMLElement>(`[data-cseq="${thread}"]`) ?? field.current)?.focus({ preventScroll: true });
  };
  return (
    <Main className="split" aria-label={name}>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: Escape leads from any part of it to the composer */}
      <div ref={column} onKeyDown={({ key }) => key === "Escape" && field.current?.focus()} {...useDropArea("conversation", place, draft)}>
        <Header {...props} isGroup={isGroup} />
        <PinBar host={host} />
        <MessageList host={host} state={state} label={t("Messages")}>{state.rows.length === 0 && access !== "out" && <Invitation place={place} />}</MessageList>
        <DelayBar place={place} />
        <WaitingBar place={place} />
        {access === "out" ? (
          <p className="out" role="status">{t("You are not in this group. One of its admins can add you.")}</p>
        ) : (
          <Composer conv={place} fieldRef={field} onSent={() => window.toEnd()} />
        )}
      </div>
      <Announcer place={place} />
      {thread !== undefined && access !== "out" && <Thread key={thread} conv={place} root={thread} onClose={closeThread} onShow={jumpTo} />}
    </Main>
  );
}

function Header({ conv: place, name, access, isGroup, onBack, onSearch }: ViewProps & { isGroup: boolean }): ReactElement {
  const [chat, { t, show }, reading, conversation, typing, canSearch] = [useChat(), useUi(), useReading(), useShownConversation(place), useTypingText(place), useFeature("search")];
  const other = otherOf(chat, place);
  const presence = usePresence(other === chat.user ? undefined : other);
  const describe = (): string | undefined => {
    const { blocked, members, waiting } = conversation ?? {};
    if (blocked) return waiting?.some(({ command }) => command.t === "block") ? t("Blocking…") : t("You have blocked them");
    if (other === undefined) return members === undefined ? undefined : members === 1 ? t("Only you") : t("{count} members", { count: members });
    if (other === chat.user) return t("Notes to yourself");
    return presence?.online ? t("online") : presence?.seen === undefined ? undefined : lastSeen(presence.seen, reading);
  };
  return (
    <header className="bar">
      {onBack && <IconButton icon="back" label={t("Back to all chats")} onClick={onBack} />}
      <Face place={place} />
      <div className="title">
        <Heading>{name}</Heading>
        <p dir="auto">{typing ?? describe()}</p>
      </div>
      {onSearch && canSearch && !!conversation?.head && <IconButton icon="search" label={t("Search in this chat")} onClick={onSearch} />}
      <ChatMenuButton place={place} onClose={onBack} />
      {isGroup && access !== "out" && <IconButton icon="group" label={t("Members")} onClick={() => show(<MembersDialog conv={place} onLeave={onBack} />)} />}
    </header>
  );
}

/** Without a connection, it is not known whether somebody has written. */
function Invitation({ place }: { place: string }): ReactNode {
  const [chat, { t, renderEmpty }, isLive] = [useChat(), useUi(), useIsLive()];
  const isUnused = useClientValue(() => !chat.conversation(place)?.head && !sendRestrictionOf(chat, place));
  if (!isLive || !isUnused) return undefined;
  return (
    <div className="empty">
      <h2>{t("Start the conversation")}</h2>
      <p>{t("Write the first message below.")}</p>
      {renderEmpty?.("chat", place)}
    </div>
  );
}
