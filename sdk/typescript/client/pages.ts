/** Takes in the pages that the application has requested. It is loaded with `online.ts`, and imports only types from the core. */
import type { Page, WireMessage } from "./frames.ts";
import type { Placed } from "./messages.ts";
import type { State } from "./state.ts";

/** The server's limit for one page. It returns the newest ones. */
const NOTICES_MAX = 256;

/** Adds the older notices that did not fit a page. Of those between the same two messages, the server has no way to return more than 256. */
export async function withAllNotices(page: Page, fetchBefore: (before: number) => Promise<Page>): Promise<Page> {
  const first = page.msgs[0]?.cseq ?? Infinity;
  let { notices } = page;
  for (let [latest, before] = [notices, Infinity]; latest?.[0] && latest.length >= NOTICES_MAX; ) {
    // The notices after a message are in the page that has the next one.
    before = Math.min(latest[0].after + 2, before - 1);
    if (before <= first) break;
    latest = (await fetchBefore(before)).notices;
    notices = [...new Map([...(latest ?? []), ...(notices ?? [])].map((notice) => [notice.eseq, notice])).values()];
  }
  return { ...page, notices };
}

/** A page of what is before the list that began with `first`. */
export function takeOlder({ archive, session: { mailbox } }: State, id: string, page: Page, first: number | undefined): void {
  const conv = archive.get(id);
  const list = archive.list(id);
  if (!conv || list[0]?.cseq !== first) return;
  archive.notices.add(id, page.notices);
  if (first) {
    const older = page.msgs.filter((message) => message.cseq < first).map((message) => mailbox.placed(conv, message));
    archive.setList(id, mailbox.amended(id, older.concat(list)));
  } else {
    mailbox.merge(conv, page.msgs);
  }
}

/** A message that was fetched on its own and joins no list. `undefined`: it is not shown. */
export function single({ archive, session, clock }: State, id: string, wire: WireMessage): Placed | undefined {
  const [message] = session.mailbox.amended(id, [archive.read(archive.get(id), wire)]);
  return message?.hidden || (message?.exp ?? Infinity) <= clock.unix() ? undefined : message;
}
