/** Bans, rejections and system messages in the client. No server is needed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Bench, BOB, message, told } from "./bench.ts";
import { scripted } from "./scripted.ts";

test("a banned client stops with the server's explanation, and never reconnects", () => {
  const bench = new Bench();
  bench.live();
  bench.say({ t: "err", code: 403, name: "banned", temp: false, msg: "the user is banned" });
  bench.state.session.closed(1006);
  bench.state.session.wake();
  bench.pass(3_600_000);
  const { connection, signedOut } = bench.state.session;
  assert.deepEqual([connection, signedOut === "banned", bench.connects.length], [{ state: "stopped", why: "protocol", message: "the user is banned" }, true, 1]);
});

test("a rejected message fails with the backend's reason, and is not sent again", async (t) => {
  const { client, server } = await scripted(t);
  server.respond = () => ({ t: "err", code: 403, name: "rejected", temp: false, msg: "No card numbers" });
  await assert.rejects(client.sendAndWait(BOB, "4111"), { code: 403, reason: "rejected", message: "No card numbers", temporary: false });
  assert.equal(server.commands.length, 1);
});

test("a system message does not mean that the other user has read anything", () => {
  const bench = new Bench();
  bench.live([message(1, "alice", "hi")]);
  bench.say(told(11, 2, "shop", "Paid", { system: true }));
  assert.deepEqual(bench.shown(), ["1 hi sent", "2 Paid sent"]);
  assert.deepEqual(bench.state.view.messages(BOB).map(({ system }) => system), [undefined, true]);
});
