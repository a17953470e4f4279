/** What lies beyond the first page of chats: opening by ID, the unread filter, marks, and the blocked users. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { as, choose, field, message, open } from "./browser.ts";
import { name, nameApartFrom, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { groupOf, SIZES } from "./groups.ts";
import { checkScreen, DESKTOP, PHONE_390 } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** More than a snapshot has. */
const NEWER = 30;

async function more(page: Page, item: string): Promise<void> {
  await page.getByRole("button", { name: "More", exact: true }).click();
  await page.getByRole("menuitem", { name: item }).click();
}

for (const size of SIZES) {
  test(`${size} members: an old group opens by its ID, is marked and filtered, and all is read at once`, { skip }, async (t) => {
    const bob = name("bob");
    const alice = await nameApartFrom(bob, "alice");
    const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
    const [conv, other] = [await groupOf(b, size, [alice]), await b.makeGroup("Other", [alice])];
    await Promise.all([b.sendAndWait(conv, "Long ago"), b.sendAndWait(other, "Unseen")]);
    await until(a, "both have arrived", () => a.unread === 2);
    await Promise.all(Array.from({ length: NEWER }, () => a.sendAndWait(`user:${name("friend")}`, "Hello")));

    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    const rows = page.getByRole("list", { name: "Chats" }).getByRole("link");
    await message(page, "Long ago").waitFor();
    await until(a, "it is read", () => a.unread === 1);
    assert.equal(await rows.count(), 21, "the list was not paged through");
    await choose(page, "Mark as unread");
    await until(a, "her other device has the mark", () => !!a.conversation(conv)?.marked);
    await page.getByRole("button", { name: "Unread", exact: true }).click();
    await rows.getByText("Unseen").waitFor();
    await rows.getByText("marked unread").waitFor({ state: "attached" });
    assert.equal(await rows.count(), 2);
    await checkScreen(page, `unread-${size}`);
    await rows.getByText("Team").click();
    await until(a, "opening it clears the mark", () => !a.conversation(conv)?.marked);

    await choose(page, "Mark as unread");
    await rows.getByText("marked unread").waitFor({ state: "attached" });
    await more(page, "Mark all as read");
    await page.getByText("No unread chats.").waitFor();
    await until(a, "all is read", () => a.unread === 0 && !a.conversation(conv)?.marked);
    assert.equal(await page.title(), `${alice} · Chatcells`);
  });
}

test("the ID of somebody else's group, or of none, says that the user is not in it", { skip }, async (t) => {
  const [alice, b] = [name("alice"), await connect(t, name("bob"))];
  const conv = await b.makeGroup("Team", []);
  const page = await open(t, `${as(alice)}#in=not%20an%20ID`, DESKTOP);
  await page.getByText("You are not in this group").waitFor();
  await page.evaluate((conv) => location.assign(`#in=${conv}`), conv);
  await page.getByText("You are not in this group").waitFor();
  assert.equal(await field(page).count(), 0);
  await b.addMembers(conv, [alice]);
  await field(page).waitFor();
});

test("a user who was blocked without a chat is listed on a new device, and can be unblocked there", { skip }, async (t) => {
  const [alice, eve, mallory] = [name("alice"), name("eve"), name("mallory")];
  const a = await connect(t, alice);
  await Promise.all([a.block(eve, true), a.block(mallory, true)]);
  const page = await open(t, as(alice), PHONE_390);
  await more(page, "Blocked users");
  await page.getByRole("button", { name: `Unblock ${mallory}` }).waitFor();
  await checkScreen(page, "blocked");
  await page.getByRole("button", { name: `Unblock ${eve}` }).dblclick();
  await page.getByRole("dialog").getByText(eve).waitFor({ state: "detached" });
  await until(a, "her other device follows", () => !a.blockedUsers().includes(eve));
  assert.deepEqual(a.blockedUsers(), [mallory]);
});
