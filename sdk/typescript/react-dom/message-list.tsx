/** The rows of a message window, for a conversation, a thread or a room. */
import type { KeyboardEvent, MouseEvent, ReactElement, ReactNode } from "react";
import { useChat, useConversation } from "../react/index.ts";
import { describeNotices, type WindowRow, type WindowState } from "../ui/index.ts";
import { useClientValue, useReading, useUi } from "./context.ts";
import { Button, Icon, Spoken } from "./controls.tsx";
import { Message } from "./message.tsx";
import type { MessageHost } from "./message-host.ts";
import { rove } from "./roving.ts";
import { openMenuOf, Scroller } from "./scroller.tsx";
import { dayName } from "./time.tsx";

/** `children` lie above the rows. */
export function MessageList({ host, state, label, children }: { host: MessageHost; state: WindowState; label: string; children?: ReactNode }): ReactElement {
  const [chat, { notify }, reading, { place, window }] = [useChat(), useUi(), useReading(), host];
  const [{ t }, pinned] = [reading, useClientValue(() => chat.pinned(place))];
  const render = (row: WindowRow): ReactElement => {
    if (row.kind === "message") {
      return <Message key={row.key} host={host} message={row.message} quoted={row.quoted} first={row.first} last={row.last} isPinned={pinned.includes(row.message.cseq ?? 0)} />;
    }
    const words = row.kind === "new" ? t("New messages") : row.kind === "day" ? dayName(row.ts, reading) : describeNotices(row.notices, reading.user, reading.nameOf, t);
    return <li key={row.key} className={row.kind}><span dir="auto">{words}</span></li>;
  };
  const toUnread = async (): Promise<void> => {
    host.focusComposer?.();
    if (!(await window.toFirstUnread())) notify(t("Could not load the unread messages. Check your connection and try again."));
  };
  return (
    <div className="body">
      <Scroller window={window} scroll={state.scroll}>
        <ol className={host.isGroup ? "messages group" : "messages"} aria-label={label} onKeyDown={onKeyDown} onClick={onClick}>{state.rows.map(render)}</ol>
      </Scroller>
      {children}
      {state.hasSkipped && <Button className="to-unread" onClick={toUnread}><Icon name="up" />{t("First unread message")}</Button>}
      {(!state.isAtEnd || state.hasSkipped) && <ToEnd host={host} />}
    </div>
  );
}

function ToEnd({ host: { place, window } }: { host: MessageHost }): ReactElement {
  const [{ t }, conversation] = [useUi(), useConversation(place)];
  const unread = window.source.root === undefined ? (conversation?.unread ?? 0) : 0;
  return (
    <Button className="to-end" onClick={() => window.toEnd()}>
      <Icon name="down" />
      <Spoken>{t("Jump to newest message")}</Spoken>
      {unread > 0 && <b>{unread}<Spoken> {t("unread")}</Spoken></b>}
    </Button>
  );
}

function onKeyDown(event: KeyboardEvent): void {
  rove(event, ".message");
  if (event.key !== "Enter" || !(event.target as Element).matches(".message")) return;
  // Otherwise the same key chooses the first item of the menu.
  event.preventDefault();
  openMenuOf(event.target as Element);
}

/** Where nothing hovers, the menu's button is not shown: a tap on the message opens it. */
function onClick(event: MouseEvent): void {
  const target = event.target as Element;
  if (matchMedia("(hover: none)").matches && target.closest(".bubble") && !target.closest("a, button, audio, video, input, select, textarea, label, summary")) openMenuOf(target.closest(".message"));
}
