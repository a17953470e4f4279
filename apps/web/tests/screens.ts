/** Runs a scenario at desktop and phone width, by keyboard, and checks each of its screens in light and dark. */
import assert from "node:assert/strict";
import { defined } from "chatcells/ui";
import type { Locator, Page } from "playwright-core";
import { assertAccessible, IS_FIREFOX, type Opening } from "./browser.ts";

/** axe would measure the contrast of a dialog that is still fading in. */
export const DESKTOP: Opening = { reducedMotion: "reduce" };
export const PHONE: Opening = { ...DESKTOP, viewport: { width: 360, height: 700 }, hasTouch: true, isMobile: true };
export const PHONE_390: Opening = { ...PHONE, viewport: { width: 390, height: 800 } };
export const WIDTHS = Object.entries({ desktop: DESKTOP, phone: PHONE });

/** More than any screen has. */
const TAB_STOPS_MAX = 30;

/** Moves the focus there with Tab alone. */
export async function tabTo(target: Locator): Promise<void> {
  await target.waitFor();
  for (let stop = 0; stop < TAB_STOPS_MAX; stop++) {
    if (await target.evaluate((element) => element === document.activeElement)) return;
    // After the last stop, Firefox leaves the page for its own toolbar.
    const isBack = IS_FIREFOX && (await target.evaluate((element) => element.compareDocumentPosition(document.activeElement ?? element) & Node.DOCUMENT_POSITION_FOLLOWING));
    await target.page().keyboard.press(isBack ? "Shift+Tab" : "Tab");
  }
  assert.fail(`Tab does not reach ${target}`);
}

export async function activate(target: Locator): Promise<void> {
  await tabTo(target);
  await target.page().keyboard.press("Enter");
}

/** Moves the focus there with an arrow key alone, and presses Enter. */
export async function arrowTo(target: Locator, key = "ArrowDown"): Promise<void> {
  await target.waitFor();
  for (let step = 0; step < TAB_STOPS_MAX; step++) {
    if (await target.evaluate((element) => element === document.activeElement)) return target.page().keyboard.press("Enter");
    await target.page().keyboard.press(key);
  }
  assert.fail(`${key} does not reach ${target}`);
}

/** Chooses something in a message's menu by keyboard. */
export async function actByKeys(message: Locator, item: string): Promise<void> {
  const page = message.page();
  await message.waitFor();
  await tabTo(page.getByRole("list").filter({ has: message }).locator('.message[tabindex="0"]'));
  await page.keyboard.press("End");
  await arrowTo(message, "ArrowUp");
  await arrowTo(page.getByRole("menuitem", { name: item, exact: true }));
}

/** With `SCREENSHOTS` set to a folder, it also saves a picture there. */
export async function checkScreen(page: Page, name: string): Promise<void> {
  const { width } = defined(page.viewportSize());
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, "nothing is wider than the screen");
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    const folder = process.env["SCREENSHOTS"];
    if (folder) await page.screenshot({ path: `${folder}/${name}-${width}-${colorScheme}.png` });
    // Only the colours differ between the two.
    await assertAccessible(page, colorScheme === "dark" ? ["color-contrast"] : undefined);
  }
}
