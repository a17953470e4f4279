/** An open room that the user views without being a member: its name, its messages, and the button that joins it. */
import { type ReactNode, useMemo } from "react";
import { useChat, useRoomWindow, useWaitingChanges } from "../react/index.ts";
import { causeOf, isForMembers, OPENING_ROOM, QUEUED } from "../ui/index.ts";
import { useUi } from "./context.ts";
import { Button, Heading, IconButton, Main } from "./controls.tsx";
import type { MessageHost } from "./message-host.ts";
import { MessageList } from "./message-list.tsx";
import { Face } from "./people.tsx";
import { WaitingBar } from "./waiting.tsx";

export interface RoomProps {
  readonly conv: string;
  readonly onBack?: (() => void) | undefined;
  /** Shown until `conv` has turned out to be a room that the user may view or join. */
  readonly fallback?: ReactNode;
}

/** `ChatView` shows it to a user who is not a member, and becomes the conversation when they have joined. */
export function Room({ conv, onBack, fallback }: RoomProps): ReactNode {
  const [chat, { t, notify, queue, locale }, [state, window], [{ waiting }]] = [useChat(), useUi(), useRoomWindow(conv), useWaitingChanges()];
  const host = useMemo((): MessageHost => {
    const jumpTo = (cseq: number): void => void window.jumpTo(cseq).then((isThere) => isThere || notify(t("That message is further back, or was deleted.")));
    return { place: conv, window, isGroup: true, jumpTo };
  }, [conv, window, notify, t]);
  const { room } = window.source;
  const [name, hasEnded] = [room.name || t("Room"), room.status === "ended"];
  const isClosed = hasEnded && !isForMembers(room);
  if (fallback !== undefined && (room === OPENING_ROOM || (isClosed && room.name === ""))) return fallback;
  return (
    <Main className="conversation room" aria-label={name}>
      <header className="bar">
        {onBack && <IconButton icon="back" label={t("Back to all chats")} onClick={onBack} />}
        <Face place={conv} />
        <div className="title">
          <Heading>{name}</Heading>
          <p>{!hasEnded && t("{count} viewing", { count: room.viewers.toLocaleString(locale) })}</p>
        </div>
      </header>
      <MessageList host={host} state={state} label={t("Messages")} />
      <WaitingBar place={conv} />
      <div className="joining">
        <p role="status">{isClosed ? causeOf(room.error, t) : hasEnded ? t("Only members can read this room.") : t("You are viewing this room. Join it to write and react.")}</p>
        {!isClosed && <Button className="primary" disabled={waiting.some((change) => change.conv === conv)} onClick={() => queue(chat.join(conv, QUEUED))}>{t("Join")}</Button>}
      </div>
    </Main>
  );
}
