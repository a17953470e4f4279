/** The page's search, against a scripted server. No browser is needed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BOB, message } from "../../../sdk/typescript/tests/bench.ts";
import { scripted } from "../../../sdk/typescript/tests/scripted.ts";
import { modelsOf, NewestFirst } from "chatcells/ui";

for (const conv of [undefined, BOB]) {
  test(`a search of ${conv ? "one conversation" : "all conversations"} stays incomplete after a complete page`, async (t) => {
    const { client, server } = await scripted(t);
    server.respond = ({ cursor }) => ({ t: "found", msgs: [message(cursor ? 1 : 2, "bob", "hit")], ...(!cursor && { next: "b", incomplete: true }) });
    const results = new NewestFirst(modelsOf(client), { conv, q: "hit" });
    assert.deepEqual([results.isIncomplete, (await results.next(20)).length, results.isIncomplete], [false, 2, true]);
  });
}
