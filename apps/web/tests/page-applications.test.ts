/** The page shows what a backend sets up: chats with a key, and rules. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";
import { as, choose, field, message, open, reached, write } from "./browser.ts";
import { checkScreen, DESKTOP } from "./screens.ts";

test("chats with a key are direct chats with a topic, from before their first message", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [b, server] = await Promise.all([connect(t, bob), backend()]);
  const { conv } = await server.openDirect(alice, bob, { key: "bike", data: { title: "City <b>bike</b>" } });
  const lamp = await server.openDirect(alice, bob, { key: "lamp" });
  await b.sendAndWait(lamp.conv, "The lamp is sold");
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  await page.getByRole("link", { name: `${bob} · lamp` }).waitFor();
  await page.getByRole("heading", { name: "Start the conversation" }).waitFor();
  await write(page, "Is it sold?");
  await page.getByRole("heading", { name: `${bob} · City <b>bike</b>` }).waitFor();
  await until(b, "the question", () => b.messages(conv).length === 1);
  await b.sendAndWait(conv, "Not yet");
  await reached(page, "Read");
  await page.getByRole("main").getByText("online", { exact: true }).last().waitFor();
  assert.equal(await page.getByRole("button", { name: "Members" }).count(), 0);
  await checkScreen(page, "keyed");
  await choose(page, "Notifications", "Nothing");
  await choose(page, `Block ${bob}`);
  await page.getByRole("button", { name: "Block", exact: true }).click();
  await page.getByText("You have blocked them").waitFor();
  assert.deepEqual((await server.listConversations(alice)).convs.map(({ key, notify }) => [key, notify]), [["bike", "none"], ["lamp", undefined]]);
});

test("the composer, the menus and the member list follow the rules", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [b, server] = await Promise.all([connect(t, bob), backend()]);
  const { conv } = await server.createGroup({ name: "News", owner: bob, users: [alice], rules: { send: "admin", members: "admin", leave: false } });
  await b.sendAndWait(conv, "We open on Monday");
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  await page.getByText("Only admins can send messages here.").waitFor();
  await message(page, "We open on Monday").press("Enter");
  assert.equal(await page.getByRole("menuitem", { name: /^Reply/ }).count(), 0);
  await page.getByRole("menuitem", { name: "Thumbs up" }).click();
  await until(b, "the reaction", () => b.messages(conv)[0]?.reactions["👍"]?.[0] === alice);
  await page.getByRole("button", { name: "Members" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Only admins can see who is in this group.").waitFor();
  assert.deepEqual([await dialog.getByRole("button").count(), await dialog.getByRole("listitem").count()], [1, 0]);
  await checkScreen(page, "rules");

  await server.updateConversation(conv, { rules: { send: "member", members: "member", leave: true, add: "member", slow_ms: 600_000 } });
  for (const label of ["Leave group", "Add"]) await dialog.getByRole("button", { name: label, exact: true }).waitFor();
  await dialog.getByText(`${alice} (you)`).waitFor();
  await page.keyboard.press("Escape");
  await page.getByText("Slow mode: one message every 10 minutes.").waitFor();
  await write(page, "First");
  await write(page, "Second");
  await page.getByText("Slow mode is on.").waitFor();
  await reached(page, "Sending");
  await checkScreen(page, "slow-mode");
  await server.setRole(conv, alice, "admin");
  await reached(page, "Sent");
  await page.getByText(/^Slow mode/).waitFor({ state: "hidden" });
  assert.equal(await field(page).isVisible(), true);
});
