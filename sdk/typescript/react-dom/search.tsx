/** The messages that match a query, newest first, with their matches highlighted. */
import { type ReactElement, useEffect, useRef } from "react";
import { useChat, useSearch } from "../react/index.ts";
import { causeOf, describeFailure, faceOf, isOwn, type SearchResult, senderName, titleOf, UserError } from "../ui/index.ts";
import { useReading } from "./context.ts";
import { Button, ChatLink } from "./controls.tsx";
import { Avatar } from "./people.tsx";
import { rove } from "./roving.ts";
import { marked } from "./text.tsx";
import { Time } from "./time.tsx";

export interface SearchProps {
  /** `@me` finds the messages that mention the user. */
  readonly query: string;
  /** Limits the search to one conversation. */
  readonly conv?: string | undefined;
  readonly onOpen: (conv: string, cseq: number) => void;
}

export function Search({ query, conv, onOpen }: SearchProps): ReactElement {
  const [chat, reading, [{ results, isSearching, hasMore, isIncomplete, error }, search]] = [useChat(), useReading(), useSearch(query, conv)];
  const [{ t }, count, list, focusAt] = [reading, results.length, useRef<HTMLUListElement>(null), useRef<number>(undefined)];
  useEffect(() => {
    if (isSearching || !list.current) return;
    // It goes on until the results fill the window.
    if (!error && list.current.checkVisibility() && list.current.offsetHeight < innerHeight) search.loadMore();
    const links = [...list.current.querySelectorAll("a")];
    if (focusAt.current !== undefined) (links[focusAt.current] ?? links.at(-1))?.focus();
    focusAt.current = undefined;
  });
  const status = (): string => {
    if (isSearching) return t("Searching…");
    if (error) return error instanceof UserError ? causeOf(error, t) : describeFailure(t("search"), error, t);
    const found = hasMore ? t("{count} messages found so far", { count }) : count === 0 ? t("No messages found") : count === 1 ? t("1 message found") : t("{count} messages found", { count });
    return isIncomplete ? `${found}. ${t("Some older messages could not be searched.")}` : found;
  };
  const more = (): void => {
    focusAt.current = count;
    search.loadMore();
  };
  const row = ({ place, cseq, message }: SearchResult, index: number): ReactElement => {
    const [conversation, { text, spans }] = [chat.conversation(place), search.excerpt(message, t)];
    return (
      <li key={`${place} ${cseq}`}>
        <ChatLink conv={place} tabIndex={index === 0 ? 0 : -1} onOpen={() => onOpen(place, cseq)}>
          <span className="face"><Avatar place={conversation ? faceOf(conversation) : place} /></span>
          <span className="name" dir="auto">{titleOf(place, conversation, reading)}</span>
          <Time ts={message.ts} reading={reading} as="brief" />
          <span className="preview" dir="auto">
            {(conversation?.kind === "group" || isOwn(message, reading.user)) && `${senderName(message, reading)}: `}
            {marked(text, spans, (match) => <mark>{match}</mark>)}
          </span>
        </ChatLink>
      </li>
    );
  };
  return (
    <div className="search">
      <h2>{t("Messages")}</h2>
      <ul ref={list} className="conversations hits" aria-label={t("Search results")} onKeyDown={(event) => rove(event, "a")}>{results.map(row)}</ul>
      <p className="hint" role="status">{status()}</p>
      {hasMore && !isSearching && <Button onClick={more}>{t("Show more results")}</Button>}
    </div>
  );
}
