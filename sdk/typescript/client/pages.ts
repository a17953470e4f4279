/** Takes in the pages that the application has requested. It is loaded with `online.ts`, and imports only types from the core. */
import type { Page, WireMessage } from "./frames.ts";
import type { Placed } from "./messages.ts";
import type { State } from "./state.ts";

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
