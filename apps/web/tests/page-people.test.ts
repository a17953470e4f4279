/** The people picker: a chat, a new member or a mention reaches the person that was meant. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bestFirst, exactMatch, mentionedIn } from "chatcells/ui";
import { as, field, message, open } from "./browser.ts";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { groupOf, SIZES } from "./groups.ts";
import { checkScreen, DESKTOP, PHONE_390 } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

const PEOPLE = Object.entries({ benedikt: "ben", ben: "Benno", reuben: "Reuben", ann: "Ann", lee: "Ann Lee", m1: "Mia Müller", m2: "Mia Müller" }).map(
  ([user, name]) => ({ user, name }),
);

test("an ID comes before a name, and a name that two people have is no exact match", () => {
  const users = (query: string) => bestFirst(query, PEOPLE).map(({ user }) => user);
  assert.deepEqual([users("ben"), users("muller")], [["ben", "benedikt", "reuben"], ["m1", "m2"]]);
  assert.deepEqual(["ben", "ann lee", "Mia Müller", "bene"].map((query) => exactMatch(query, PEOPLE)?.user), ["ben", "lee", undefined, undefined]);
});

test("a typed mention means the longest name, and an ambiguous one only the person that was chosen", () => {
  assert.deepEqual(mentionedIn("@Ann Lee, @ben and @Mia Müller", PEOPLE, []), ["lee", "ben"]);
  assert.deepEqual(mentionedIn("@Mia Müller", PEOPLE, [{ user: "m2", name: "Mia Müller" }]), ["m2"]);
});

test("Enter in the search field opens only the chat that was named exactly, and starts none", { skip }, async (t) => {
  const [alice, ben] = [name("alice"), name("ben")];
  const a = await connect(t, alice);
  await a.sendAndWait(`user:${ben}`, "For Ben: lunch");
  await a.sendAndWait(`user:${ben}edikt`, "For Benedikt");
  const page = await open(t, as(alice), DESKTOP);
  await page.getByText("For Benedikt").waitFor();
  const find = page.getByLabel("Find or start a chat");
  for (const query of ["nobody", "lunch", "ben"]) {
    await find.fill(query);
    await find.press("Enter");
    assert.equal(new URL(page.url()).hash, "", query);
  }
  await checkScreen(page, "find");
  await find.fill(ben);
  await find.press("Enter");
  await message(page, "For Ben: lunch").waitFor();
});

for (const size of SIZES) {
  test(`${size} members: people are added and mentioned by name, and an unknown ID only by choice`, { skip }, async (t) => {
    const [server, alice, mia, ben, zoe] = [await backend(), name("alice"), name("mia"), name("ben"), name("zoe")];
    await server.setProfile(mia, { name: "Mia Müller" });
    await server.setProfile(zoe, { name: "Yvonne Young" });
    const a = await connect(t, alice);
    await a.sendAndWait(`user:${mia}`, "Hello");
    const conv = await groupOf(a, size, [`${ben}-2`, ben, zoe]);
    const page = await open(t, `${as(alice)}#in=${conv}`, size > 256 ? DESKTOP : PHONE_390);
    await page.getByRole("heading", { name: "Team" }).waitFor();
    await field(page).pressSequentially("@yvo");
    await page.getByRole("option", { name: "Yvonne Young" }).waitFor();
    await page.keyboard.press("Enter");
    await page.keyboard.type(`@${ben}`);
    for (const key of ["Enter", "Enter"]) await page.keyboard.press(key);
    await until(a, "it arrives", () => a.messages(conv).length === 1);
    assert.deepEqual(a.messages(conv)[0]?.body, { text: `@Yvonne Young @${ben}`, mentions: [zoe, ben] });

    await page.getByRole("button", { name: "Members" }).click();
    const adding = page.getByLabel("Add people");
    await adding.fill("Mia Müller");
    await page.getByRole("option", { name: mia }).waitFor();
    await adding.press("Enter");
    await adding.fill("tpyo");
    await adding.press("Enter");
    await page.getByText("Choose a person from the list").waitFor();
    await checkScreen(page, `picker-${size}`);
    await adding.fill("newcomer");
    for (const key of ["ArrowDown", "Enter", "Enter"]) await adding.press(key);
    await page.getByRole("list", { name: "Members of the group" }).getByText("newcomer").waitFor();
    const members = (await a.members(conv)).map(({ user }) => user);
    assert.deepEqual([mia, "newcomer", "Mia Müller", "tpyo"].map((user) => members.includes(user)), [true, true, false, false]);
  });
}
