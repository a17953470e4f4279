/** How the components show old history that the server cannot read, or has lost. The server is scripted. */
import { afterEach, expect, test } from "@jest/globals";
import { configure, fireEvent, render, screen } from "@testing-library/react-native";
import { type ChatClient, openClient } from "chatcells";
import { ChatUi, Excerpt, MessageSearch, Thread } from "chatcells/react-native";
import type { ReactElement } from "react";

type Respond = (command: { t: string; before?: number; limit?: number }) => object | undefined;

const BOB = "conv-with-bob";
const HEAD = 120;
const GREETING = [
  { t: "welcome", v: 1, user: "alice", sess: "s", rt: "rt", ep: "k1", head: 1, hb_ms: 25_000, now: Date.now(), features: ["search"], limits: { frame: 131_072, body: 65_536, inflight: 64, window: 512 } },
  { t: "snap", at: 1, convs: [{ conv: BOB, kind: "direct", with: "bob", head: HEAD, read: HEAD }], next: null },
  { t: "live", u: 1 },
];
const RESPONSES: Record<string, object> = { hist: { t: "page", msgs: [] }, blocks: { t: "blocks", users: [], next: null } };

configure({ asyncUtilTimeout: 5_000 });

let client: ChatClient | undefined;
afterEach(() => client?.close());

const message = (cseq: number, from: string, body: unknown, more: object = {}) => ({ conv: BOB, cseq, from, ts: cseq, body, ...more });

/** Serves the pages of a conversation of `HEAD` messages, in which `special` replace the usual ones. */
function history(special: readonly { cseq: number }[]): Respond {
  const all = Array.from({ length: HEAD }, (_, at) => special.find(({ cseq }) => cseq === at + 1) ?? message(at + 1, "bob", `message ${at + 1}`));
  return ({ t, before = HEAD + 1, limit = 50 }) => (t === "hist" ? { t: "page", msgs: all.slice(0, before - 1).slice(-limit), more: before - 1 > limit } : undefined);
}

/** The SDK's `ScriptedServer` imports the client's sources, which Jest cannot compile. */
async function show(element: ReactElement, respond: Respond): Promise<void> {
  class Socket {
    onopen?: () => void;
    onmessage?: (event: { data: string }) => void;
    constructor() {
      setTimeout(() => this.onopen?.());
    }
    send(text: string): void {
      const frame = JSON.parse(text);
      const frames = frame.t === "hello" ? GREETING : frame.id === undefined ? [] : [{ ...(respond(frame) ?? RESPONSES[frame.t] ?? { t: "ok" }), id: frame.id }];
      for (const one of frames) setTimeout(() => this.onmessage?.({ data: JSON.stringify(one) }));
    }
    close(): void {}
  }
  client = await openClient({ token: async () => "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: Socket as unknown as typeof WebSocket });
  await render(<ChatUi client={client}>{element}</ChatUi>);
}

test("a lost message and its quote have no sender, and are not shown as deleted", async () => {
  const msgs = [message(11, "(lost)", undefined, { deleted: true, system: true, lost: true }), message(12, "bob", "reply", { re: 11 })];
  await show(<Excerpt conv={BOB} cseq={12} />, history(msgs));
  expect(await screen.findAllByText("This message was lost on the server")).toHaveLength(2);
  expect(screen.queryAllByText(/System|deleted|\(lost\)/)).toEqual([]);
});

test("an excerpt continues after a page of hidden messages", async () => {
  const hidden = Array.from({ length: 50 }, (_, at) => message(11 + at, "bob", undefined, { hidden: true }));
  await show(<Excerpt conv={BOB} cseq={13} />, history(hidden));
  await screen.findByText("message 61");
});

const incomplete: Respond = (command) => (command.t === "search" ? { t: "found", msgs: [], next: null, incomplete: true } : history([])(command));

test("search results say that they are incomplete", async () => {
  await show(<MessageSearch onOpen={() => {}} />, incomplete);
  await fireEvent.changeText(screen.getByLabelText("Search messages"), "lunch");
  await screen.findByText(/could not be searched/);
});

test("a thread says that it is incomplete", async () => {
  await show(<Thread conv={BOB} root={1} />, incomplete);
  await screen.findByText("Some older replies may be missing.");
});
