/** Search, threads and pages of history: messages that are fetched without joining their conversation's list. */
import type { WireMessage } from "./frames.ts";
import { single } from "./pages.ts";
import { abortable, isUnused, type Remote } from "./remote.ts";
import type { FoundMessage, HistoryPage, HistoryPosition, Replies, SearchPage, SearchQuery } from "./types.ts";

/** The server's limit. */
const PAGE_LEN_MAX = 100;
/** The server's default. */
const PAGE_LEN = 50;
/** As many as the client holds of one conversation. */
const THREAD_LEN_MAX = 20_000;

/** The server bounds the work of one request, so it can return an empty page that is not the last. This skips those. */
export async function search(remote: Remote, query: SearchQuery): Promise<SearchPage> {
  const { conv, q, from, mentions, re, limit, signal } = query;
  if (conv && isUnused(conv)) return { messages: [], next: null };
  let isIncomplete = false;
  for (let cursor = query.cursor; ; ) {
    const { msgs, next, incomplete } = await abortable(signal, () => remote.ask<"found">({ t: "search", conv, q, from, mentions, re, cursor, limit }));
    const messages = visible(remote, msgs);
    isIncomplete ||= !!incomplete;
    if (messages.length || !next) return { messages, next: next ?? null, ...(isIncomplete && { incomplete: true }) };
    cursor = next;
  }
}

export async function thread(remote: Remote, conv: string, re: number, signal: AbortSignal | undefined): Promise<Replies> {
  const replies: FoundMessage[] & { incomplete?: true } = [];
  let cursor: string | undefined;
  do {
    if (replies.length >= THREAD_LEN_MAX) throw new RangeError(`the thread has more than ${THREAD_LEN_MAX} replies; page through it with search`);
    const { messages, next, incomplete } = await search(remote, { conv, re, cursor, limit: PAGE_LEN_MAX, signal });
    replies.push(...messages);
    if (incomplete) replies.incomplete = true;
    cursor = next ?? undefined;
  } while (cursor);
  return replies.reverse();
}

/**
 * Hidden and expired messages are left out. With `before` or `after`, a result that is empty although it has `more` stands for `limit`
 * such messages, so a caller can step over it. A short page of the server that shows nothing is therefore continued.
 */
export async function history(remote: Remote, conv: string, at: HistoryPosition, limit: number | undefined): Promise<HistoryPage> {
  if (isUnused(conv)) return { messages: [], more: false };
  const page = await remote.ask<"page">({ ...at, t: "hist", conv, limit });
  if (remote.state.archive.get(conv)) remote.state.archive.notices.add(conv, page.notices);
  const messages = visible(remote, page.msgs);
  const [first, last, rest] = [page.msgs[0], page.msgs.at(-1), (limit ?? PAGE_LEN) - page.msgs.length];
  if (!messages.length && page.more && first && last && rest > 0 && !("around" in at)) {
    return history(remote, conv, "after" in at ? { after: last.cseq } : { before: first.cseq }, rest);
  }
  return { messages, more: !!(page.more || page.more_before || page.more_after) };
}

function visible({ state }: Remote, msgs: readonly WireMessage[]): FoundMessage[] {
  return msgs.flatMap((wire) => {
    const message = single(state, wire.conv, wire);
    return message ? [{ ...message, conv: wire.conv }] : [];
  });
}
