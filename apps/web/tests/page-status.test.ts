/** The page's title counts what is unread, and the page explains why sending is paused. */
import { test } from "node:test";
import type { WebSocketRoute } from "playwright-core";
import { as, assertAccessible, open, reached, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";

test("a deleted or hidden message lowers the count in the title", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [sender, otherDevice] = await Promise.all([connect(t, bob), connect(t, alice)]);
  const page = await open(t, as(alice));
  const counts = (count: number) => page.waitForFunction((prefix) => document.title.startsWith(prefix), `(${count}) `);
  await sender.send(`user:${alice}`, "one");
  await sender.send(`user:${alice}`, "two");
  const { conv } = await sender.sendAndWait(`user:${alice}`, "three");
  await counts(3);
  await sender.delete(conv, 1);
  await counts(2);
  await otherDevice.hide(conv, 2);
  await counts(1);
});

test("the reason for a temporary refusal is shown as text until the message is sent", { skip }, async (t) => {
  const refusal = { t: "err", code: 429, name: "slow_down", temp: true, retry_ms: 1500, msg: "the <b>daily</b> quota is used up" };
  let isRefusing = true;
  const refuseSends = (near: WebSocketRoute) => {
    const far = near.connectToServer();
    near.onMessage((text) => {
      const { t: type, id } = JSON.parse(String(text));
      if (isRefusing && type === "send") near.send(JSON.stringify({ ...refusal, id }));
      else far.send(text);
    });
  };
  const page = await open(t, as(name("alice"), name("bob")), { prepare: (context) => context.routeWebSocket(/\/v1\/ws/, refuseSends) });
  await write(page, "Hello");
  const reason = page.getByText(`Sending is paused: ${refusal.msg}`);
  await reason.waitFor();
  await reached(page, "Sending");
  await assertAccessible(page);
  isRefusing = false;
  await reached(page, "Sent");
  await reason.waitFor({ state: "detached" });
});
