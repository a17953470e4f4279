/** What a long replay costs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "../client/archive.ts";
import { BOB, event, message } from "./bench.ts";
import { scripted } from "./scripted.ts";

const EVENTS = 500;

test("an incoming message does not visit all earlier ones", async (t) => {
  const { client, server } = await scripted(t);
  const visits = t.mock.method(Archive.prototype, "state");
  server.send(...Array.from({ length: EVENTS }, (_, at) => event(11 + at, "msg", message(3 + at, "bob", "news"))));
  assert.equal(client.messages(BOB).length, 2 + EVENTS);
  assert.ok(visits.mock.callCount() <= 4 * EVENTS, `${visits.mock.callCount()} visits`);
});
