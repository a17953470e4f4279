/** What people choose for a chat: how long messages stay, and what they want to see and hear of it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act, as, assertAccessible, choose, message, open, texts, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** The shortest that a server takes. */
const TIMER_MS = 5_000;

test("messages disappear by themselves once somebody has chosen so", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice))]);
  await write(a, "stays");
  await message(b, "stays").waitFor();
  await choose(a, "Disappearing messages", "After 1 day");
  await b.getByText(`${alice} set new messages to disappear after 1 day`).waitFor();
  await assertAccessible(b);

  const bot = await connect(t, bob);
  await until(bot, "it knows the chat", () => bot.conversation(`user:${alice}`)?.head === 1);
  await bot.setTimer(`user:${alice}`, TIMER_MS);
  await a.getByText(`${bob} set new messages to disappear after 5 seconds`).waitFor();
  assert.equal(await a.getByText("set new messages to disappear").count(), 2, "each change has its line");
  await write(a, "goes");
  await message(b, "goes").waitFor();
  for (const page of [a, b]) {
    await message(page, "goes").waitFor({ state: "detached" });
    assert.deepEqual(await texts(page), ["stays"]);
  }
  await a.reload();
  await message(a, "stays").waitFor();
  assert.deepEqual(await texts(a), ["stays"]);
});

test("a message that one deletes for oneself is there for the other one", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice))]);
  await write(a, "one");
  await write(a, "two");
  await message(b, "two").waitFor();
  await act(b, "one", "Delete for me");
  await b.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await message(b, "one").waitFor({ state: "detached" });
  const phone = await open(t, as(bob, alice));
  await message(phone, "two").waitFor();
  assert.deepEqual(await texts(phone), ["two"]);
  assert.deepEqual(await texts(a), ["one", "two"]);
});

test("muted chats look so, and archived ones are put away at the end of the list", { skip }, async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  const [a, b, c] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice)), open(t, as(carol, alice))]);
  await write(b, "one");
  await write(c, "one");
  await message(a, "one").waitFor();
  await choose(a, "Mute", "Until I unmute it");
  await a.getByRole("link", { name: bob }).getByText("muted").waitFor({ state: "attached" });
  await a.getByRole("link", { name: carol }).click();
  await choose(a, "Archive");
  const archive = a.getByText("Archived (1)");
  await archive.waitFor();
  await a.getByRole("link", { name: carol }).waitFor({ state: "hidden" });
  await archive.click();
  await a.getByRole("list", { name: "Archived chats" }).getByRole("link", { name: carol }).waitFor();
  await assertAccessible(a);
  await choose(a, "Unarchive");
  await archive.waitFor({ state: "hidden" });
  await a.getByRole("list", { name: "Chats", exact: true }).getByRole("link", { name: carol }).waitFor();
});
