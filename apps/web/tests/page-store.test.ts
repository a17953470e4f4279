/** No view keeps a message, or a member, longer than the server does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { act, as, field, message, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { bury, groupOf, SIZES } from "./groups.ts";
import { media } from "./media.ts";
import { DESKTOP } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** Waits until the text is nowhere in the page, hidden elements included. */
async function vanished(page: Page, text: string): Promise<void> {
  await page.waitForFunction((text) => !document.body.textContent?.includes(text), text);
}

for (const size of SIZES) {
  test(`${size} members: an old message changes and goes in the list, the reply bar, the pin bar, the search and the large view`, { skip }, async (t) => {
    const [alice, b] = [name("alice"), await connect(t, name("bob"))];
    const conv = await groupOf(b, size, [alice]);
    const { id } = await b.upload(conv, media("photo.png"), { name: "plan.png" });
    const files = [{ id, name: "plan.png" }];
    await b.sendAndWait(conv, { text: "code 1234", files }, { files: [id] });
    await b.pin(conv, 1, true);
    await bury(b, conv);
    const a = await connect(t, alice);
    await until(a, "she has the group", () => a.conversation(conv)?.head === 321);
    await a.sendAndWait(conv, "Noted");
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    await page.locator(".pins").getByText("code 1234").waitFor();
    await page.getByLabel("Find or start a chat").fill("code");
    await page.locator(".hits a").click();
    await act(page, "code 1234", "Reply");
    await field(page).fill("my answer");

    await b.edit(conv, 1, { text: "code 5678", files });
    for (const view of [".message", ".about", ".pins", ".hits"]) await page.locator(view).getByText("code 5678").waitFor();
    await vanished(page, "1234");

    await page.getByRole("button", { name: "Image plan.png" }).click();
    await page.getByRole("dialog").getByRole("img").waitFor();
    await b.delete(conv, 1);
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await vanished(page, "5678");
    await page.getByText("No messages found").waitFor();
    assert.deepEqual([await page.locator(".about").isVisible(), await field(page).inputValue()], [false, "my answer"]);
  });

  test(`${size} members: an open member list follows joins, departures and roles`, { skip }, async (t) => {
    const [alice, carol, dave, b] = [name("alice"), name("carol"), name("dave"), await connect(t, name("bob"))];
    const conv = await groupOf(b, size, [alice, carol]);
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    await page.getByRole("heading", { name: "Team" }).waitFor();
    await page.getByRole("button", { name: "Members" }).click();
    const row = (user: string) => page.getByRole("dialog").getByRole("listitem").filter({ hasText: user });
    await row(carol).waitFor();
    await b.addMembers(conv, [dave]);
    await b.changeRole(conv, dave, "admin");
    await b.removeMembers(conv, [carol]);
    await row(dave).getByText("Admin").waitFor();
    await row(carol).waitFor({ state: "detached" });
    await b.changeRole(conv, alice, "admin");
    await page.getByLabel("Add people").waitFor();
    await b.removeMembers(conv, [alice]);
    await row(dave).waitFor({ state: "detached" });
  });
}

test("an expired, hidden or cleared message leaves the screen reader's log, the search, the reply bar and its menu", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = [await connect(t, alice), await connect(t, bob)];
  const page = await open(t, as(alice, bob), DESKTOP);
  await page.getByText("Start the conversation").waitFor();
  const { conv } = await b.sendAndWait(`user:${alice}`, "secret one");
  await b.send(conv, "secret two");
  await page.getByRole("log").getByText("secret two").waitFor({ state: "attached" });
  await b.setTimer(conv, 5_000);
  await b.sendAndWait(conv, "secret three");
  await page.getByLabel("Find or start a chat").fill("secret");
  await page.getByText("3 messages found").waitFor();
  await act(page, "secret three", "Reply");
  await vanished(page, "secret three");

  await message(page, "secret two").press("Enter");
  await page.getByRole("menu").waitFor();
  await a.hide(conv, 2);
  await vanished(page, "secret two");
  await page.getByRole("menu").waitFor({ state: "detached" });
  await a.clear(conv, 3);
  await vanished(page, "secret one");
});
