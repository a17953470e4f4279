/** Reply counts and notices are part of history: every device has them, wherever they lie. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { as, message, open } from "./browser.ts";
import { name, nameApartFrom, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { bury, groupOf, SIZES } from "./groups.ts";
import { checkScreen, DESKTOP } from "./screens.ts";

/** The lines after the first message, once the last one is there. */
async function lines(page: Page, last: string): Promise<string[]> {
  await page.getByText(last).waitFor();
  return page.locator(".message ~ :is(.change, .timer)").allTextContents();
}

for (const size of SIZES) {
  test(`${size} members: replies count wherever they lie, and follow new and deleted ones`, { skip }, async (t) => {
    const bob = name("bob");
    const [alice, b] = await Promise.all([nameApartFrom(bob, "alice"), connect(t, bob)]);
    const conv = await groupOf(b, size, [alice]);
    await b.sendAndWait(conv, "Question");
    await b.sendAndWait(conv, "At once", { re: 1 });
    await bury(b, conv);
    const { cseq: middle } = await b.sendAndWait(conv, "Later", { re: 1 });
    await bury(b, conv);
    const { cseq: last } = await b.sendAndWait(conv, "Much later", { re: 1 });
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    const counted = (text: string, count: string) => message(page, text).getByRole("button", { name: count, exact: true }).waitFor();
    await counted("Question", "3 replies");
    await b.sendAndWait(conv, "Live", { re: 1 });
    await counted("Question", "4 replies");
    await b.delete(conv, middle);
    await counted("Question", "3 replies");

    await page.getByRole("button", { name: /Jump to newest/ }).click();
    const { cseq } = await b.sendAndWait(conv, "Nested", { re: last });
    await counted("Much later", "1 reply");
    await b.delete(conv, cseq);
    await page.locator(".replies").waitFor({ state: "detached" });
  });

  test(`${size} members: an open page and a new device show the same notices, and 60 additions read as 60`, { skip }, async (t) => {
    const [bob, carol] = [name("bob"), name("carol")];
    const alice = await nameApartFrom(bob, "alice");
    const b = await connect(t, bob);
    const conv = await groupOf(b, size, [alice, carol]);
    await b.sendAndWait(conv, "First");
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    await message(page, "First").waitFor();
    const newcomers = Array.from({ length: 60 }, (_, number) => `${bob}-${number + 10}`);
    await b.rename(conv, "Crew");
    await b.addMembers(conv, newcomers);
    await b.sendAndWait(conv, "Second");
    await b.changeRole(conv, alice, "admin");
    await b.removeMembers(conv, [carol]);
    const expected = [`${bob} renamed the group to “Crew”`, `${bob} added ${newcomers.slice(0, 3).join(", ")} and 57 others`, `${bob} made you an admin`, `${bob} removed ${carol}`];
    assert.deepEqual(await lines(page, `removed ${carol}`), expected);
    const fresh = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    assert.deepEqual(await lines(fresh, `removed ${carol}`), expected);
    await checkScreen(fresh, `notices-${size}`);
    await page.reload();
    assert.deepEqual(await lines(page, `removed ${carol}`), expected);
  });
}

test("a group without messages shows its notices on a new device", { skip }, async (t) => {
  const [alice, b] = [name("alice"), await connect(t, name("bob"))];
  const conv = await b.makeGroup("Team", [alice]);
  await b.rename(conv, "Crew");
  const page = await open(t, `${as(alice)}#in=${conv}`);
  await page.getByText("renamed the group to “Crew”").waitFor();
});
