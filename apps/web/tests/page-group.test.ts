/** A group whose members live in different cells. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, assertAccessible, message, open, pickPeople, texts, write } from "./browser.ts";
import { locate, move, name, otherThan, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";

/** Moves `user` alone, unless the two live in different cells already. */
async function moveApart(user: string, other: string): Promise<void> {
  const { key, home } = await locate(user);
  if (home.name === (await locate(other)).home.name) await move(key, key + 1n, await otherThan(home));
}

test("a group across cells is made, talks, and is left", { skip }, async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  await moveApart(bob, alice);

  const a = await open(t, as(alice));
  await a.getByRole("button", { name: "New group" }).click();
  await a.getByLabel("Group name").fill("Team");
  await pickPeople(a.getByLabel("Members", { exact: true }), bob, carol);
  await a.getByRole("button", { name: "Create group" }).click();
  await write(a, "Welcome");
  const b = await open(t, as(bob));
  await b.getByRole("link", { name: "Team" }).click();
  await message(b, "Welcome").waitFor();
  await write(b, "Thank you");
  await message(a, "Thank you").waitFor();
  assert.deepEqual(await texts(a), ["Welcome", "Thank you"]);

  await b.getByRole("button", { name: "Members" }).click();
  await b.getByRole("dialog").getByText(carol).waitFor();
  await assertAccessible(b);
  await b.getByRole("button", { name: "Leave group" }).click();
  await b.getByRole("button", { name: "Leave", exact: true }).click();
  await b.getByRole("link", { name: "Team" }).waitFor({ state: "detached" });
});

test("an admin is offered what admins may, and is told when she is out and in again", { skip }, async (t) => {
  const [alice, bob, carol, dave] = [name("alice"), name("bob"), name("carol"), name("dave")];
  const owner = await connect(t, bob);
  const conv = await owner.makeGroup("Team", [alice, carol, dave]);
  for (const admin of [alice, carol]) await owner.changeRole(conv, admin, "admin");
  const a = await open(t, as(alice));
  await a.getByRole("link", { name: "Team" }).click();
  await a.getByRole("button", { name: "Members" }).click();
  await a.getByRole("button", { name: `Actions for ${dave}` }).waitFor();
  assert.equal(await a.getByRole("button", { name: /^Actions for/ }).count(), 1);
  await a.keyboard.press("Escape");

  await owner.removeMembers(conv, [alice]);
  await a.getByText("You are not in this group").waitFor();
  await a.getByRole("heading", { name: "Team" }).waitFor();
  assert.equal(await a.getByRole("main").getByRole("textbox").count(), 0);
  await assertAccessible(a);
  await owner.addMembers(conv, [alice]);
  await write(a, "Back again");
  await message(a, "Back again").waitFor();
});
