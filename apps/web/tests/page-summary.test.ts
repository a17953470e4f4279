/** The page shows what the server says of a conversation, on every device and in groups of any size. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import { as, choose, field, message, type Opening, open } from "./browser.ts";
import { backend, name, nameApartFrom, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { groupOf, SIZES } from "./groups.ts";
import { checkScreen, DESKTOP } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** A page in the background, which lists the texts of its notifications in `shown`. */
const HIDDEN: Opening = {
  ...DESKTOP,
  permissions: ["notifications"],
  prepare: (context) =>
    context.addInitScript(() => {
      const shown: unknown[] = [];
      Object.assign(globalThis, { shown });
      Object.defineProperty(document, "visibilityState", { value: "hidden" });
      ServiceWorkerRegistration.prototype.showNotification = async (_, options) => void shown.push(options?.body);
    }),
};

async function notifications(page: Page, count: number): Promise<string[]> {
  const shown = await page.waitForFunction((count) => {
    const { shown } = globalThis as unknown as { shown: string[] };
    return shown.length >= count && shown;
  }, count);
  return (await shown.jsonValue()) || [];
}

for (const size of SIZES) {
  test(`${size} members: the timer, the member count, restrictions and data are the server's, also after a reload`, { skip }, async (t) => {
    const bob = name("bob");
    const alice = await nameApartFrom(bob, "alice");
    const [a, b, server] = await Promise.all([connect(t, alice), connect(t, bob), backend()]);
    const later = Array.from({ length: Math.floor(size / 3) }, () => name("late"));
    const conv = await groupOf(b, size - later.length, [alice]);
    await b.sendAndWait(conv, "Hello");
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    await message(page, "Hello").waitFor();
    await field(page).fill("begun");
    await b.addMembers(conv, later);
    await b.setTimer(conv, 300_000);
    await server.updateGroup(conv, { data: { order: 7 } });
    await page.getByPlaceholder("Disappears after 5 minutes").waitFor();
    await page.getByText(`${size} members`).waitFor();
    await page.getByText(`${bob} set new messages to disappear after 5 minutes`).waitFor();
    await until(a, "her other device has the count and the data", () => a.conversation(conv)?.members === size && !!a.conversation(conv)?.data);
    await until(b, "the owner has the count", () => b.conversation(conv)?.members === size);

    await b.setTimer(conv, 0);
    // Each change takes a large group five seconds, so the two sizes share the two restrictions.
    const [restriction, reason] = size === SIZES[0] ? [{ frozen: true }, "This chat is frozen"] : [{ silenced: [alice] }, "You are silenced in this chat"];
    await server.setRestrictions(conv, restriction);
    await page.getByText(reason).waitFor();
    await page.reload();
    await page.getByText(reason).waitFor();
    await message(page, "Hello").press("Enter");
    assert.deepEqual(await page.getByRole("menuitem").allTextContents(), ["Copy text", "Report", "Delete for me"]);
    await page.keyboard.press("Escape");
    await checkScreen(page, `restricted-${size}`);
    await server.setRestrictions(conv, {});
    await page.getByPlaceholder("Write a message").waitFor();
    assert.deepEqual([await field(page).inputValue(), a.conversation(conv)?.data, b.conversation(conv)?.silenced], ["begun", { order: 7 }, undefined]);
  });

  test(`${size} members: a mention in a muted group notifies a hidden page, and its mark stays until it is read`, { skip }, async (t) => {
    const bob = name("bob");
    const alice = await nameApartFrom(bob, "alice");
    const b = await connect(t, bob);
    const conv = await groupOf(b, size, [alice]);
    await b.sendAndWait(conv, "Hello");
    const hidden = await open(t, `${as(alice)}#in=${conv}`, HIDDEN);
    await message(hidden, "Hello").waitFor();
    await choose(hidden, "Mute", "For 1 hour");
    const row = (page: Page) => page.getByRole("link", { name: "Team" });
    await row(hidden).getByText("muted").waitFor({ state: "attached" });
    await b.send(conv, "before");
    await b.send(conv, { text: `@${alice} look`, mentions: [alice] });
    // A new device does not get the mention among the newest messages.
    await Promise.all(Array.from({ length: 60 }, (_, number) => b.send(conv, `after ${number}.`)));
    await row(hidden).getByText("after 59.").waitFor();
    await row(hidden).getByText("mentions you").waitFor({ state: "attached" });
    assert.deepEqual(await notifications(hidden, 1), [`${bob}: @${alice} look`]);

    const fresh = await open(t, as(alice), DESKTOP);
    await row(fresh).getByText("mentions you").waitFor({ state: "attached" });
    await row(fresh).getByText("63 unread").waitFor();
    await checkScreen(fresh, `mention-${size}`);
    await row(fresh).click();
    for (const page of [fresh, hidden]) await row(page).getByText("mentions you").waitFor({ state: "detached" });
  });
}
