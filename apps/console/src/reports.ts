/** Open and resolved reports, each with the message as it was when it was reported. */
import { actionBar, ban, deleteMessage, resolve, silence } from "./actions.ts";
import type { Message } from "./api.ts";
import { h } from "./dom.ts";
import { type Evidence, evidenceView } from "./evidence.ts";
import { messageView } from "./message.ts";
import { PAGE_LEN, paged } from "./paged.ts";
import { address, badge, type Context, conversationLink, facts, quoted, time, userLink, type View } from "./view.ts";

const STATES = { open: "Open", resolved: "Resolved" };

interface Report {
  readonly id: string;
  readonly conv: string;
  readonly cseq: number;
  readonly by: string;
  readonly reason: string;
  readonly comment?: string;
  readonly ts: number;
  readonly state: keyof typeof STATES;
  readonly note?: string;
  readonly msg: Message;
  readonly files?: readonly Evidence[];
}

export const reports: View = async (context) => {
  const state = context.query.get("state") === "resolved" ? "resolved" : "open";
  const tabs = Object.entries(STATES).map(([name, label]) => h("a", { href: address("reports", { state: name }), "aria-current": name === state && "page" }, label));
  const list = await paged<Report>({
    fetch: async (cursor) => {
      const page = await context.api.get<{ reports: Report[]; next: string | null }>("moderate", "/reports", { state, cursor, limit: PAGE_LEN });
      return { items: page.reports, next: page.next };
    },
    order: (one, other) => other.ts - one.ts,
    render: (report) => reportView(context, report),
    list: h("div", { class: "stack" }),
    ifEmpty: `There are no ${state} reports.`,
  });
  return [h("nav", { class: "tabs", "aria-label": "State of the reports" }, ...tabs), list];
};

function reportView(context: Context, { id, conv, cseq, by, reason, comment, ts, state, note, msg, files = [] }: Report): HTMLElement {
  const { api } = context;
  const { from } = msg;
  return h(
    "article",
    { class: "card stack" },
    h("h2", {}, "Message from ", quoted(from), " ", badge(reason, "bad")),
    messageView(msg, ...files.map((file) => evidenceView(context, id, file))),
    facts({
      "Reported by": h("span", {}, userLink(by), ", ", time(ts)),
      Comment: comment && quoted(comment),
      Conversation: conversationLink(conv),
      Note: note && quoted(note),
    }),
    actionBar(deleteMessage(api, { conv, cseq, from }), silence(api, conv, from), ban(api, from), state === "open" && resolve(api, id)),
  );
}
