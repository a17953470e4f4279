/** All conversations, newest activity first, below a field that finds one, starts another, or searches their messages. */
import { type KeyboardEvent, type ReactElement, type Ref, useCallback, useEffect, useImperativeHandle, useLayoutEffect, useRef, useState } from "react";
import { useChatList, useModels } from "../react/index.ts";
import { defined, describeFailure, directWith, OWN_MENTIONS, placeOf, type ShownConversation, textOfChange, titleOf } from "../ui/index.ts";
import { useFeature, useIsLive, useReading, useUi } from "./context.ts";
import { Button, ChatLink, Icon, IconButton, TextField } from "./controls.tsx";
import { Badges, ConversationRow } from "./conversation-row.tsx";
import { Avatar, PersonLine } from "./people.tsx";
import { focusItem, offerStop, rove } from "./roving.ts";
import { Search } from "./search.tsx";
import { takeBack, Unsent } from "./waiting.tsx";

/** Closer than this to its end, more of the list comes in. */
const EDGE_PX = 400;

export interface ConversationListHandle {
  /** Fills in the field. `scope` limits the search to the messages of one conversation. An empty text without it ends the search. */
  find(text: string, scope?: string): void;
  focus(): void;
}

export interface ConversationListProps {
  /** The open conversation. */
  readonly current?: string | undefined;
  /** `cseq` is that of a search result. */
  readonly onOpen: (conv: string, cseq?: number) => void;
  readonly ref?: Ref<ConversationListHandle>;
}

export function ConversationList({ current, onOpen, ref }: ConversationListProps): ReactElement {
  const [models, ui, reading, [state, list], [scope, setScope]] = [useModels(), useUi(), useReading(), useChatList(), useState<string>()];
  const [{ t }, canSearch, hasViews, isLive] = [ui, useFeature("search"), useFeature("views"), useIsLive()];
  const [field, scroller, found, archive, opener] = [useRef<HTMLInputElement>(null), useRef<HTMLDivElement>(null), useRef<HTMLDivElement>(null), useRef<HTMLUListElement>(null), useRef(onOpen)];
  const [query, isEmpty] = [state.query.trim(), state.chats.length + state.archivedCount + state.newGroups.length === 0];
  const isBrowsing = query === "" && scope === undefined;
  const focus = (): void => field.current?.focus();
  const find = (query: string, scope?: string): void => {
    list.setFilter({ query });
    setScope(scope);
  };
  useImperativeHandle(ref, () => ({ find, focus }));
  useEffect(() => list.setFilter({ current }), [list, current]);
  // The rows are memoized.
  opener.current = onOpen;
  const open = useCallback((conv: string) => opener.current(conv), [opener]);
  const fill = ({ scrollHeight, scrollTop, clientHeight }: Element): void => {
    if (scope === undefined && clientHeight > 0 && scrollHeight - scrollTop - clientHeight < EDGE_PX) list.loadMore();
  };
  useLayoutEffect(() => {
    for (const { current: part } of [found, archive]) if (part) offerStop(part, part.querySelector<HTMLElement>("[aria-current]") ?? part.querySelector("a"));
  });
  // It reports once at the start, and so after each render.
  useEffect(() => {
    const resized = new ResizeObserver(() => scroller.current && fill(scroller.current));
    resized.observe(defined(scroller.current));
    return () => resized.disconnect();
  });

  /** Enter opens only the chat that was named exactly, and never starts one. Otherwise it moves to the first chat or message. */
  const onKeyDown = (event: KeyboardEvent): void => {
    const isEnter = event.key === "Enter" && !event.nativeEvent.isComposing && query !== "";
    const [exact, part] = [isEnter && scope === undefined ? list.exact() : undefined, defined(found.current)];
    if (isEnter || event.key === "ArrowDown") event.preventDefault();
    if (event.key === "Escape" || (exact !== undefined && exact === current)) find("");
    else if (exact !== undefined) onOpen(exact);
    else if (isEnter || event.key === "ArrowDown") focusItem(part, part.querySelector<HTMLElement>(isEnter ? "a:not(.start)" : "a"));
  };
  const widen = (): void => {
    setScope(undefined);
    focus();
  };
  const row = (conversation: ShownConversation): ReactElement => (
    <ConversationRow key={placeOf(conversation)} conversation={conversation} isCurrent={placeOf(conversation) === current} showsId={query !== ""} onOpen={open} />
  );
  const people = scope !== undefined || (canSearch && query === OWN_MENTIONS) ? [] : state.people;
  const placeholder = scope !== undefined ? t("Search messages") : canSearch ? t("Search, or write to anyone") : t("Write to anyone by name");
  return (
    <div className="conversation-list">
      <div className="find">
        <Icon name="search" />
        <TextField
          ref={field} enterKeyHint="go" aria-label={scope === undefined ? t("Find or start a chat") : t("Search messages in this chat")}
          placeholder={placeholder} value={state.query} onChange={({ target }) => find(target.value, scope)} onKeyDown={onKeyDown}
        />
      </div>
      {scope !== undefined && (
        <div className="scope">
          <span className="title" dir="auto">{t("In {name}", { name: titleOf(scope, models.chat.conversation(scope), reading) })}</span>
          <IconButton icon="close" label={t("Search in all chats")} onClick={widen} />
        </div>
      )}
      {isBrowsing && hasViews && (
        <fieldset className="filters" aria-label={t("Filter chats")}>
          <Button aria-pressed={!state.isUnreadOnly} onClick={() => list.setFilter({ isUnreadOnly: false })}>{t("All")}</Button>
          <Button aria-pressed={state.isUnreadOnly} onClick={() => list.setFilter({ isUnreadOnly: true })}>{t("Unread")}</Button>
        </fieldset>
      )}
      <div ref={scroller} className="scroller" onScroll={({ currentTarget }) => fill(currentTarget)}>
        {isBrowsing && state.newGroups.map((change) => (
          <div key={change.mid} className="new-group">
            <Avatar place={change.mid} />
            <span className="title"><b dir="auto">{textOfChange(change)}</b><span className="hint">{t("Waiting to be created")}</span></span>
            <IconButton icon="close" label={t("Take back")} onClick={() => takeBack(models, ui, change)} />
          </div>
        ))}
        {/* biome-ignore lint/a11y/noStaticElementInteractions: the arrow keys lead from the chats on to the people and messages that were found */}
        <div ref={found} onKeyDown={(event) => rove(event, "a")}>
          {scope === undefined && <ul className="conversations" aria-label={t("Chats")}>{state.chats.map(row)}</ul>}
          {people.length > 0 && (
            <ul className="conversations" aria-label={t("Start a chat")}>
              {people.map((person) => (
                <li key={person.user}>
                  <ChatLink className="start" conv={directWith(person.user)} onOpen={() => onOpen(directWith(person.user))}>
                    <PersonLine person={person} label={t("Write to {name}", { name: person.name })} />
                  </ChatLink>
                </li>
              ))}
            </ul>
          )}
          {canSearch && query !== "" && <Search query={query} conv={scope} onOpen={onOpen} />}
        </div>
        {isBrowsing && isEmpty && isLive && !state.isUnreadOnly && <div className="none"><p>{t("No chats yet. Type a name or a user ID above to start one.")}</p>{ui.renderEmpty?.("list")}</div>}
        {isBrowsing && isEmpty && state.isUnreadOnly && state.isComplete && <p className="none">{t("No unread chats.")}</p>}
        {isBrowsing && !!state.error && <p className="none" role="status">{describeFailure(t("load more chats"), state.error, t)}</p>}
      </div>
      {isBrowsing && state.archivedCount > 0 && (
        <details className="archive">
          <summary>{t("Archived ({count})", { count: state.archivedCount })}<Badges unread={state.archivedUnread} mentions={state.archivedMentions} /></summary>
          <ul ref={archive} className="conversations" aria-label={t("Archived chats")} onKeyDown={(event) => rove(event, "a")} onScroll={({ currentTarget }) => fill(currentTarget)}>
            {state.archived.map(row)}
          </ul>
        </details>
      )}
      <Unsent />
    </div>
  );
}
