/** A link opens a room for a user who is not a member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";
import { as, message, open, write } from "./browser.ts";
import { photo } from "./photo.ts";
import { activate, checkScreen, DESKTOP, WIDTHS } from "./screens.ts";

const OPEN = { join: "open", history: "all" } as const;

for (const [width, opening] of WIDTHS) {
  test(`${width}: a user views a room by its link, and joins it`, { skip }, async (t) => {
    const [alice, bob] = [name("alice"), name("bob")];
    const [b, server] = await Promise.all([connect(t, bob), backend()]);
    const { conv } = await server.createGroup({ name: "Town <b>hall</b>", owner: bob, users: [], rules: OPEN });
    await b.sendAndWait(conv, "Welcome");
    const page = await open(t, `${as(alice)}#in=${conv}`, opening);
    await page.getByRole("heading", { name: "Town <b>hall</b>" }).waitFor();
    await page.getByText("1 viewing").waitFor();
    const { buffer } = await photo(page, "stage.jpg", 800, 500);
    await b.sendAndWait(conv, { text: "The stage", files: [{ id: new File([new Uint8Array(buffer)], "stage.jpg"), name: "stage.jpg" }] }, { re: 1 });
    await b.react(conv, 1, "👍", true);
    await page.locator(".photo.loaded").waitFor();
    await page.getByRole("button", { name: `👍 from ${bob}` }).waitFor();
    await checkScreen(page, "room");

    await activate(page.getByRole("button", { name: "Join" }));
    await write(page, "Hello");
    await until(b, "her message", () => b.messages(conv).at(-1)?.from === alice);
    await message(page, "Welcome").waitFor();
    await page.getByRole("button", { name: "Members" }).click();
    assert.equal(await page.getByLabel("Anyone who is signed in can join").inputValue(), `${new URL(page.url()).origin}/#in=${conv}`);
    await checkScreen(page, "room-link");
  });
}

test("a room that hides its history can be joined, but not by a user who was removed", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const server = await backend();
  const { conv } = await server.createGroup({ name: "Club", owner: bob, users: [], rules: { join: "open" } });
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  await page.getByText("Only members can read this room.").waitFor();
  await page.getByRole("button", { name: "Join" }).click();
  await page.getByRole("heading", { name: "Club" }).waitFor();
  await server.updateConversation(conv, { rules: { history: "all" } });
  await server.removeMembers(conv, [alice]);
  await page.getByText("You are not in this group.").waitFor();
  assert.equal(await page.getByRole("button", { name: "Join" }).count(), 0);
});

test("a viewer scrolls back while messages arrive, and learns that the room was closed", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [b, server] = await Promise.all([connect(t, bob), backend()]);
  const { conv } = await server.createGroup({ name: "Lobby", owner: bob, users: [], rules: OPEN });
  await Promise.all(Array.from({ length: 200 }, (_, number) => b.send(conv, `line ${number}.`)));
  await b.flush();
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  await message(page, "line 199.").waitFor();
  await page.waitForFunction(() => {
    document.querySelector("main .scroller")?.scrollTo(0, 0);
    return document.querySelector(".message .text")?.textContent?.startsWith("line 0.");
  });
  await b.edit(conv, 1, "line zero");
  await b.sendAndWait(conv, "newest");
  await message(page, "line zero").waitFor();
  assert.ok((await page.locator(".message").count()) <= 120);
  await page.getByRole("button", { name: "Jump to newest message" }).click();
  await message(page, "newest").waitFor();

  await server.updateConversation(conv, { rules: { join: "invited" } });
  await page.getByText("This room is no longer open to you.").waitFor();
  assert.equal(await page.getByRole("button", { name: "Join" }).count(), 0);
  await page.reload();
  await page.getByText("You are not in this group.").waitFor();
});
