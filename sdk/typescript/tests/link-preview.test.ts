/** What a user interface takes from a message's `meta` and `counts`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { linkPreviewOf, reactionTotals } from "../ui/index.ts";

test("a preview has its host, and one line each of title and description", () => {
  const url = "https://Example.org:8443/a?b=ü#c";
  const preview = linkPreviewOf({ preview: { url, title: " City\n\u202Ebike ", description: "👋".repeat(401), image: "https://example.org/i.png" } });
  assert.deepEqual(preview, { url, host: "example.org", title: "City bike", description: `${"👋".repeat(399)}…` });
  assert.equal(linkPreviewOf({ preview: { url, title: { text: "x" } } })?.title, "");
});

test("only an https URL whose host is what it seems makes a preview", () => {
  const urls = ["http://example.org/", "javascript:alert(1)", " https://example.org", "https://bank.example@example.org/", "https://bank.example\\@example.org", "https://exаmple.org", "https://ban\u212A.example", "https://example.org/\n", "https://", 7];
  for (const url of urls) assert.equal(linkPreviewOf({ preview: { url } }), undefined, String(url));
  for (const meta of [undefined, null, "text", [], { preview: null }, { translation: "Hallo" }]) assert.equal(linkPreviewOf(meta), undefined);
});

test("totals include the keys whose users are not listed", () => {
  const totals = reactionTotals({ reactions: { "👍": ["bob"], constructor: ["carol"] }, counts: { "👍": 300, "🎉": 2, "😢": 0 } });
  assert.deepEqual(totals.map(({ key, count, users }) => [key, count, users]), [["👍", 300, ["bob"]], ["constructor", 1, ["carol"]], ["🎉", 2, []]]);
});
