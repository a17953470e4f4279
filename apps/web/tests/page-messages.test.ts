/** What people do with messages, and what they see of each other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act, as, field, message, open, reached, texts, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";

test("messages are answered, edited, given reactions and deleted", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice))]);
  await write(a, "Tea at four?");
  await message(b, "Tea at four?").waitFor();
  await act(b, "Tea at four?", "Thumbs up");
  await message(a, "Tea at four?").locator(".chip").getByText("👍").waitFor();

  await act(b, "Tea at four?", "Reply");
  await write(b, "Gladly");
  await message(a, "Gladly").locator(".quote").getByText("Tea at four?").waitFor();

  await reached(a, "Read");
  await field(a).press("ArrowUp");
  await write(a, "Tea at five?");
  await message(b, "Tea at five?").getByText("edited").waitFor();

  await act(b, "Gladly", "Delete for everybody");
  await b.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await message(a, "Message deleted").waitFor();
  for (const page of [a, b]) assert.deepEqual(await texts(page), ["Tea at five?", "Message deleted"]);
});

test("one sees who is there and who types", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await open(t, as(alice, bob));
  await write(a, "Are you there?");
  const about = a.locator("main header");
  const b = await open(t, as(bob, alice));
  await about.locator("p").getByText("online").waitFor();
  await message(b, "Are you there?").waitFor();
  await field(b).pressSequentially("Yes");
  await about.getByText("typing…").waitFor();
  await field(b).press("Enter");
  await message(a, "Yes").waitFor();
  await about.getByText("typing…").waitFor({ state: "detached" });
});
