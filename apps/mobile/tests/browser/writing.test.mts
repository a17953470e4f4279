/** Waiting changes, drafts and albums, through outages and restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Locator, Page } from "playwright-core";
import { bodyFiles, bodyMentions } from "../../../../sdk/typescript/client/index.ts";
import { act, attach, backend, button, field, hold, inspect, message, name, peer, reached, received, reconnect, signedIn, tap, until, untilStored, write } from "./phone.mts";

function change(page: Page, text: string): Locator {
  return page.getByTestId("change").filter({ hasText: text, has: page.getByRole("button") });
}

test("changes show at once while offline, are marked as waiting, and can be taken back", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [phone, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  const [{ page, site }, conv] = [phone, `user:${alice}`];
  await other.sendAndWait(conv, "Buy now");
  await tap(page, new RegExp(`^${bob}`));
  for (const text of ["Tpyo", "Stays"]) await write(page, text).then(() => reached(page, text, "Delivered"));
  site.setOffline(true);
  await act(page, "Tpyo", "Edit");
  await field(page).fill("Typo");
  await tap(page, "Save");
  await message(page, "Typo").getByText(/^Waiting/).waitFor();
  await act(page, "Stays", "Delete", "Delete for everyone");
  await message(page, "This message was deleted").getByText(/^Waiting/).waitFor();
  await act(page, "Buy now", "React with 👍");
  await page.getByRole("checkbox", { name: "👍 1" }).waitFor();
  await act(page, "Buy now", "Report", "Spam");
  await change(page, "Waiting to report a message").waitFor();
  assert.equal(await page.getByText("The message was reported.").count(), 0);
  await inspect(page, "waiting");
  await tap(page, "Chat options", "Disappearing messages", "1 day");
  await page.getByRole("img", { name: "Disappears" }).waitFor();
  await tap(page, "Chat options", "Block");
  await page.getByText("You have blocked this user.").waitFor();
  for (const action of ["block", "set the timer", "report", "delete"]) await button(change(page, `Waiting to ${action}`), "Take back").tap();
  await message(page, "Stays").waitFor();
  await tap(page, "Back");
  await hold(button(page, new RegExp(`^${bob}`)));
  await tap(page, "Mute for 8 hours");
  await button(page, new RegExp(`^${bob} Waiting Muted`)).waitFor();
  for (const _ of ["first", "again"]) {
    await tap(page, "New chat", "New group");
    await page.getByRole("textbox", { name: "Group name" }).fill("Hike");
    await tap(page, new RegExp(`^${bob}`), "Create");
    await change(page, "Waiting to create the group “Hike”").waitFor();
  }
  await inspect(page, "waiting-list");

  await reconnect(phone);
  await page.getByTestId("change").first().waitFor({ state: "detached" });
  await until(other, "the edit and the reaction", () => other.messages(conv)[1]?.body === "Typo" && !!other.messages(conv)[0]?.reactions["👍"]);
  await other.sendAndWait(conv, "Not blocked");
  await button(page, /^Hike/).waitFor();
  assert.deepEqual([other.messages(conv)[2]?.body, other.conversation(conv)?.timer?.ms ?? 0, await button(page, /^Hike/).count()], ["Stays", 0, 1]);
});

test("a failed edit, and a message to a group that has removed the user, keep their text", async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  const [phone, other, third] = await Promise.all([signedIn(t, alice), peer(t, bob), peer(t, carol)]);
  const { page, site } = phone;
  await third.block(alice, true);
  await tap(page, "New chat", "New group");
  await page.getByRole("textbox", { name: "Group name" }).fill("Mine");
  await page.getByRole("textbox", { name: "Name or user ID" }).fill(carol);
  await tap(page, new RegExp(`^${carol}`), "Create");
  await page.getByText(`${carol} could not be added.`).waitFor();

  const conv = await other.makeGroup("Club", [alice]);
  await tap(page, "Back", /^Club/);
  await write(page, "Old words");
  await reached(page, "Old words", "Sent");
  site.setOffline(true);
  await act(page, "Old words", "Edit");
  await field(page).fill("New words");
  await tap(page, "Save");
  await write(page, "Last words");
  await other.removeMembers(conv, [alice]);
  await reconnect(phone);
  await change(page, "Could not edit a message").getByText("New words").waitFor();
  await change(page, "Not sent").getByText("Last words").waitFor();
  await inspect(page, "failed");
  await tap(page, "Back", "Dismiss", "Discard");
  await page.getByTestId("change").first().waitFor({ state: "detached" });
});

test("a draft keeps its reply, mention and file through a switch and a restart, and an edit keeps the mention", async (t) => {
  const [alice, bob, namesake] = [name("alice"), name("bob"), name("namesake")];
  const [{ page }, other, server] = await Promise.all([signedIn(t, alice), peer(t, bob), backend()]);
  await Promise.all([bob, namesake].map((user) => server.setProfile(user, { name: "Sam" })));
  const conv = await other.makeGroup("Club", [alice, namesake]);
  await other.sendAndWait(conv, "Who drives?");
  await other.sendAndWait(`user:${alice}`, "Elsewhere");
  await tap(page, /^Club/);
  await act(page, "Who drives?", "Reply");
  await attach(page, "File", { name: "route.txt", mimeType: "text/plain", buffer: Buffer.from("left, then right") });
  await field(page).fill("@Sa");
  await button(page, `Mention Sam, ${bob}`).waitFor();
  await inspect(page, "draft");
  await tap(page, `Mention Sam, ${namesake}`, "Back", /^Sam/);
  assert.deepEqual([await field(page).inputValue(), await button(page, /^(Cancel|Remove)/).count()], ["", 0]);
  await field(page).fill("a later draft");
  await untilStored(page, "a later draft");
  await page.reload();
  await tap(page, /^Club/);
  await page.getByText("Replying to Sam").waitFor();
  await tap(page, "Send");
  assert.equal(String(await received(other, conv, 2)), "left, then right");
  assert.deepEqual([other.messages(conv)[1]?.re, bodyMentions(other.messages(conv)[1]?.body)], [1, [namesake]]);

  await reached(page, "@Sam", "Sent");
  await act(page, "@Sam", "Edit");
  await field(page).fill("@Sam does");
  await tap(page, "Save");
  await until(other, "the edit", () => other.messages(conv)[1]?.rev === 1);
  assert.deepEqual([bodyMentions(other.messages(conv)[1]?.body), bodyFiles(other.messages(conv)[1]?.body).length], [[namesake], 1]);
});

test("six photos are cancelled together", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [phone, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  const { page, site } = phone;
  await page.goto(`${site.url}#to=${bob}`);
  await page.setViewportSize({ width: 800, height: 800 });
  // Large enough for thumbnails, with which six take two messages.
  const buffer = await page.screenshot({ type: "jpeg", scale: "css" });
  await attach(page, "Photos", ...[1, 2, 3, 4, 5, 6].map((number) => ({ name: `${number}.jpg`, mimeType: "image/jpeg", buffer })));
  await button(page, "Remove 6.jpg").waitFor();
  site.setOffline(true);
  await write(page, "Holiday");
  await button(page, "Photo 6.jpg").waitFor();
  assert.equal(await page.getByTestId("message").count(), 2);
  await act(page, "Holiday", "Cancel sending");
  await button(page, "Photo 6.jpg").waitFor({ state: "detached" });
  assert.equal(await field(page).inputValue(), "Holiday");
  await reconnect(phone);
  await tap(page, "Send");
  await until(other, "a message", () => other.messages(`user:${alice}`).length > 0);
  assert.deepEqual(other.messages(`user:${alice}`).map(({ body }) => body), ["Holiday"]);
});
