/** Messages of a large group that arrive together with their `head` event. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { WireMessage } from "../client/frames.ts";
import { Bench, event, type Frame, message } from "./bench.ts";
import { GROUP } from "./scripted.ts";

function said(cseq: number): WireMessage {
  return { ...message(cseq, "bob", `m${cseq}`), conv: GROUP };
}

function head(u: number, cseq: number, eseq: number, inline: object = {}): object {
  return event(u, "head", { conv: GROUP, cseq, eseq, ...inline });
}

function kinds(frames: readonly Frame[]): string[] {
  return frames.map(({ t }) => t).filter((t) => t !== "ack");
}

/** The client has fetched message 1, which was event 5. The server refused `inline` as an old one does, which changes nothing. */
function fetched(): Bench {
  const bench = new Bench();
  bench.live();
  const frames = bench.say(event(11, "conv", { conv: GROUP, kind: "group", members: 300, head: 0, read: 0 }), head(12, 1, 5));
  assert.deepEqual(kinds(frames), ["hist", "inline"]);
  bench.say({ t: "page", id: frames[0]?.id, msgs: [said(1)], more: false }, { t: "err", id: frames[1]?.id, code: 400, name: "bad_request", temp: false });
  return bench;
}

test("messages that follow on what was fetched are shown and announced without a request", () => {
  const bench = fetched();
  bench.state.archive.pins.fetched(GROUP, [1], bench.state.archive.pins.version(GROUP));
  bench.changes.length = 0;
  const frames = bench.say(head(13, 3, 7, { since: 5, msgs: [said(2), said(3)] }), head(14, 4, 8, { since: 6, msgs: [said(3), said(4)] }));
  assert.deepEqual(kinds(frames), [], "neither messages nor pins are fetched");
  assert.deepEqual(bench.shown(GROUP), ["1 m1 sent", "2 m2 sent", "3 m3 sent", "4 m4 sent"]);
  assert.deepEqual(bench.changes.flatMap((update) => (update.kind === "incoming" ? [update.message.cseq] : [])), [2, 3, 4]);
  assert.equal(bench.say(head(15, 5, 9)).find(({ t }) => t === "hist")?.since, 8);
});

test("messages after a gap, or during a fetch, are fetched instead", () => {
  const bench = fetched();
  const [request] = bench.say(head(13, 2, 7, { since: 6, msgs: [said(2)] }));
  assert.deepEqual([request?.t, request?.since], ["hist", 5]);
  bench.say(head(14, 3, 8, { since: 5, msgs: [said(2), said(3)] }));
  assert.deepEqual(bench.shown(GROUP), ["1 m1 sent"]);
});

test("the first fetch covers an edit that precedes the user's own messages", () => {
  const bench = new Bench();
  bench.live();
  bench.say(event(11, "conv", { conv: GROUP, kind: "group", members: 300, head: 1, read: 1, last: [said(1)] }));
  // Event 2 edited message 1. A later `head` replaced its own.
  const frames = bench.say(event(12, "msg", { ...said(2), from: "alice" }), head(13, 3, 4));
  assert.equal(frames.find(({ t }) => t === "hist")?.since, 1);
});

test("the client sends `inline` once per connection", () => {
  const bench = fetched();
  assert.deepEqual(kinds(bench.say(head(13, 2, 6))), ["hist"]);
  bench.save();
  assert.deepEqual(kinds(bench.resume(head(14, 3, 7))).sort(), ["hist", "inline"]);
});

test("a change of an earlier message is reported as in a small group", () => {
  const bench = fetched();
  const [request] = bench.say(head(13, 2, 7));
  bench.say({ t: "page", id: request?.id, msgs: [{ ...said(1), rev: 1 }, said(2)], more: false, eseq: 7 });
  assert.deepEqual(bench.changes.filter(({ kind }) => kind === "amended"), [{ kind: "amended", conv: GROUP, cseq: 1 }]);
});
