/** React's `useSyncExternalStore` renders in a loop unless a getter returns the same value until that value changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BOB, event, told } from "./bench.ts";
import { scripted } from "./scripted.ts";
import { until } from "./until.ts";

test("every getter returns the same value until it changes", async (t) => {
  const { client, server } = await scripted(t);
  const read = (): unknown[] => [
    ...[client.connection, client.features, client.conversations(), client.presence("bob"), client.unread, client.blockedUsers()],
    ...[BOB, "user:bob", "user:nobody", "unknown"].flatMap((conv) => [
      client.conversation(conv),
      client.messages(conv),
      client.whoTypes(conv),
      client.pinned(conv),
      client.notices(conv),
      client.sendDelay(conv),
    ]),
  ];
  const repeatable = [
    { t: "typing", conv: BOB, from: "bob" },
    { t: "pres", users: [{ user: "bob", on: false, seen: 7 }] },
    event(11, "show", { presence: "nobody" }),
  ];
  server.send(...repeatable);
  await until(client, "the first of them has loaded their module", () => client.presence("bob") !== undefined);
  const before = read();
  server.send(...repeatable, event(12, "show", { presence: "contacts" }));
  for (const [at, value] of read().entries()) assert.equal(value, before[at], `getter ${at}`);

  const typists = client.whoTypes(BOB);
  server.send(told(13, 3, "bob", "three"));
  assert.deepEqual([typists, client.whoTypes(BOB)], [["bob"], []]);
  assert.equal(client.whoTypes(BOB), client.whoTypes(BOB));
});
