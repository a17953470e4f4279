/** The main screens are for everybody: by keyboard, on a small screen, in light and dark. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, assertAccessible, field, message, open, reached, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";

for (const colorScheme of ["light", "dark"] as const) {
  test(`nothing stands in the way of anybody, ${colorScheme}`, { skip }, async (t) => {
    const page = await open(t, "/", { colorScheme, reducedMotion: "reduce" });
    await page.getByLabel("Your name").waitFor();
    await assertAccessible(page);
    await page.getByLabel("Your name").fill(name("alice"));
    await page.keyboard.press("Enter");
    await page.getByText("No chats yet").waitFor();
    await assertAccessible(page);
    await page.getByLabel("Find or start a chat").fill(name("bob"));
    for (const key of ["ArrowDown", "Enter"]) await page.keyboard.press(key);
    await page.getByText("Start the conversation").waitFor();
    await assertAccessible(page);
    await write(page, "Hello https://example.org");
    await reached(page, "Sent");
    await assertAccessible(page);
    // By keyboard alone: from the field to the message, its menu, and back.
    await page.keyboard.press("Shift+Tab");
    await page.keyboard.press("Shift+Tab");
    await page.locator(".message:focus").waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("menu").waitFor();
    await assertAccessible(page);
    await page.keyboard.press("Escape");
    await page.getByRole("menu").waitFor({ state: "detached" });
    await page.keyboard.press("Escape");
    await field(page).and(page.locator(":focus")).waitFor();
  });
}

test("on a phone, list and conversation are two screens, and going back works", { skip }, async (t) => {
  const bob = name("bob");
  const viewport = { width: 360, height: 640 };
  const page = await open(t, as(name("alice")), { viewport, hasTouch: true, isMobile: true });
  await page.getByLabel("Find or start a chat").fill(bob);
  await page.getByRole("link", { name: `Write to ${bob}` }).tap();
  await write(page, "Hello");
  assert.equal(await page.getByLabel("Find or start a chat").isVisible(), false);
  await page.getByRole("button", { name: "Back to all chats" }).tap();
  await page.getByRole("link", { name: bob }).waitFor();
  await page.goForward();
  await message(page, "Hello").waitFor();
  await page.goBack();
  await page.getByRole("link", { name: bob }).waitFor();
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), viewport.width);
});
