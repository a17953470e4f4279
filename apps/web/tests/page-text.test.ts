/** How the page reads and writes bodies, finds hits and mentions, and words a group's changes. No browser is needed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientMessage, GroupNotice } from "chatcells";
import { arrange, attachmentsOf, describeNotices, fileSize, findMentions, findTerms, makeBody, type Span, summaryOf } from "chatcells/ui";

const parts = (text: string, spans: readonly Span[]) => spans.map((span) => text.slice(...span));

test("hits are found as the server compares, and marked in the original text", () => {
  const text = "İ ﬁne Cafe\u0301 ＬＡＫＥ ΟΔΟΣ";
  assert.deepEqual(parts(text, findTerms(text, ["lake", "café", "fi", "οδος"])), ["ﬁ", "Cafe\u0301", "ＬＡＫＥ", "ΟΔΟΣ"]);
  assert.deepEqual(parts("Die Straße, Café", findTerms("Die Straße, Café", ['"strasse', "cafe"])), ["Straße", "Café"]);
  assert.deepEqual(parts("abcd", findTerms("abcd", ["abc", "bcd", ""])), ["abcd"]);
});

test("a mention is a whole word", () => {
  const text = "@Ann Lee, @annie, me@ann and (@ann)";
  assert.deepEqual(parts(text, findMentions(text, ["ann", "Ann Lee"])), ["@Ann Lee", "@ann"]);
});

test("a plain message stays a string, and an edit keeps the other fields", () => {
  assert.equal(makeBody("hi", []), "hi");
  assert.equal(makeBody("hi", [], { text: "@bob", mentions: ["bob"] }), "hi");
  assert.deepEqual(makeBody("@bob", ["bob"], { text: "hi", order: 7 }), { text: "@bob", order: 7, mentions: ["bob"] });
});

test("a body's fields are not trusted", () => {
  const files = [{ id: "1", name: "a\u202Etxt.exe", size: "big", type: 7, width: -1, height: 1e99, thumb: {} }, { id: 2 }, null];
  assert.equal(JSON.stringify(attachmentsOf({ files })), '[{"id":"1","name":"atxt.exe"}]');
  const bodies = [{ text: "hi", order: 7 }, { text: 7 }, null, { files: [{ id: "1", name: "a.png" }] }, { files: [{ id: "1", name: "a.svg" }] }];
  assert.deepEqual(bodies.map(summaryOf), ["hi", '{"text":7}', "null", "📷 Photo", "📎 a.svg"]);
  assert.deepEqual([12, 2_400, 26_214_400].map(fileSize), ["12 bytes", "2.3 KB", "25 MB"]);
});

test("changes of a group stand after their message, and several additions are one line", () => {
  const message = (cseq: number): ClientMessage => ({ cseq, from: "anna", ts: cseq, body: "", rev: 0, deleted: false, reactions: {}, state: "sent" });
  const member = (after: number, op: "add" | "leave" | "role", user: string, by: string): GroupNotice => ({ kind: "member", after, ts: 5, op, user, by, role: "admin" });
  const notices = [member(1, "add", "old", "anna"), member(5, "add", "ben", "anna"), member(5, "add", "me", "anna"), member(6, "role", "ben", "me"), member(6, "leave", "ben", "ben")];
  const lines = (isDetached: boolean) =>
    arrange([5, 6].map(message), 0, 2, { notices, isDetached }).map((row) => (row.kind === "change" ? describeNotices(row.notices, "me", (user) => user) : row.kind));
  assert.deepEqual(lines(false), ["day", "message", "anna added ben and you", "message", "You made ben an admin", "ben left"]);
  assert.equal(lines(true).at(-1), "message");
});
