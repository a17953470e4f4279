/** Messages that lie far back: the page reaches them without loading all that follows, and marks nothing as read that it has skipped. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { defined } from "chatcells/ui";
import type { Page } from "playwright-core";
import type { ChatClient } from "chatcells";
import { as, message, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { activate, checkScreen, DESKTOP } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

interface Pair {
  readonly path: string;
  /** Alice's other device, and Bob. */
  readonly a: ChatClient;
  readonly b: ChatClient;
  readonly conv: string;
}

/** Bob has written `count` messages, which Alice has not read. */
async function unread(t: TestContext, count: number): Promise<Pair> {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const { conv } = await b.sendAndWait(`user:${alice}`, "No. 1.");
  await sendUpTo(b, conv, 1, count);
  const a = await connect(t, alice);
  await until(a, "her home has all", () => a.conversation(conv)?.head === count);
  return { path: as(alice, bob), a, b, conv };
}

/** In portions that fit into the outbox. */
async function sendUpTo(b: ChatClient, conv: string, after: number, last: number): Promise<void> {
  for (let head = after; head < last; head += 500) {
    await Promise.all(Array.from({ length: Math.min(500, last - head) }, (_, index) => b.send(conv, `No. ${head + index + 1}.`)));
    await b.flush();
  }
}

async function scrollDownTo(page: Page, text: string): Promise<void> {
  await page.waitForFunction((text) => {
    const scroller = document.querySelector(".conversation .scroller");
    scroller?.scrollBy({ top: 1_000, behavior: "instant" });
    return scroller?.textContent?.includes(text);
  }, text);
}

test("reading begins at the first of 1,200 unread messages, and only what was shown counts as read", { skip }, async (t) => {
  const { path, a, b, conv } = await unread(t, 1_200);
  const page = await open(t, path);
  await message(page, "No. 1.").waitFor();
  await until(a, "the first screen is read", () => defined(a.conversation(conv)).read > 0);
  assert.ok(defined(a.conversation(conv)).read < 50, `read up to ${defined(a.conversation(conv)).read}`);
  await b.edit(conv, 2, "Changed");
  await message(page, "Changed").waitFor();
  await scrollDownTo(page, "No. 200.");
  await page.getByRole("button", { name: /Jump to newest message/ }).click();
  await message(page, "No. 1200.").waitFor();
  await until(a, "all is read", () => defined(a.conversation(conv)).read === 1_200);
});

test("a jump over unread messages leaves them unread, and scrolling joins the newest ones without a gap", { skip }, async (t) => {
  const { path, a, b, conv } = await unread(t, 700);
  await b.pin(conv, 400, true);
  const page = await open(t, path, DESKTOP);
  await message(page, "No. 1.").waitFor();
  await activate(page.getByRole("button", { name: /^Pinned message\s*No\. 400/ }));
  await message(page, "No. 400.").and(page.locator(":focus")).waitFor();
  await checkScreen(page, "skipped");
  await scrollDownTo(page, "No. 700.");
  const numbers = (await page.locator(".message .text").allTextContents()).map((text) => parseInt(text.slice("No. ".length)));
  assert.deepEqual(numbers, numbers.map((_, index) => 701 - numbers.length + index));
  await b.sendAndWait(conv, "One more");
  await scrollDownTo(page, "One more");
  await activate(page.getByRole("button", { name: "First unread message" }));
  await page.getByText("New messages").waitFor();
  assert.ok(defined(a.conversation(conv)).read < 100, `read up to ${defined(a.conversation(conv)).read}`);
});

test("what scrolls past while the page is in the background stays unread", { skip }, async (t) => {
  const { path, a, b, conv } = await unread(t, 1);
  const page = await open(t, path);
  await until(a, "it is read", () => defined(a.conversation(conv)).read === 1);
  await page.evaluate(() => (document.hasFocus = () => false));
  await sendUpTo(b, conv, 1, 60);
  await message(page, "No. 60.").waitFor();
  await page.evaluate(() => {
    document.hasFocus = () => true;
    dispatchEvent(new Event("focus"));
  });
  await page.getByRole("button", { name: "First unread message" }).click();
  await until(a, "one screen is read", () => defined(a.conversation(conv)).read > 1);
  assert.ok(defined(a.conversation(conv)).read < 40, `read up to ${defined(a.conversation(conv)).read}`);
});
