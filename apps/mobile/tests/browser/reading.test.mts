/** The message window, the search and the list, with more than a screen holds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import type { ChatClient } from "../../../../sdk/typescript/client/index.ts";
import { backend, button, inspect, message, name, peer, SCREEN, signedIn, tap, until } from "./phone.mts";

async function sendNumbered(chat: ChatClient, conv: string, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, at) => chat.send(conv, `No. ${at + 1}.`)));
  await chat.flush();
}

/** The numbers of the messages that are on the screen in full. */
function shown(page: Page): Promise<number[]> {
  return page.getByRole("log").evaluate((list) => {
    const { top, bottom } = list.getBoundingClientRect();
    const inside = [...list.querySelectorAll('[data-testid="message"]')].filter((one) => one.getBoundingClientRect().top >= top - 1 && one.getBoundingClientRect().bottom <= bottom + 1);
    return inside.map(({ textContent }) => Number(/No\. (\d+)\./.exec(textContent)?.[1]));
  });
}

/** Scrolls until that message is on the screen, and fails if a step skips any. */
async function scrollTo(page: Page, number: number, step: number): Promise<void> {
  for (let before = await shown(page); !before.includes(number); ) {
    await page.getByRole("log").evaluate((list, step) => {
      list.scrollTop += step;
      return new Promise((resolve) => setTimeout(resolve, 50));
    }, step);
    const now = await shown(page);
    assert.ok(now.some((one) => before.includes(one)), `it jumped from ${before} to ${now}`);
    before = now;
  }
}

test("a chat opens at the first of 100 unread messages, and marks as read only what it has shown", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [other, conv] = [await peer(t, bob), `user:${alice}`];
  await sendNumbered(other, conv, 100);
  const { page } = await signedIn(t, alice);
  await tap(page, new RegExp(`^${bob}`));
  await message(page, "No. 1.").waitFor();
  const read = (): number => other.messages(conv).filter(({ state }) => state === "read").length;
  const first = await shown(page);
  await until(other, "the first screen is read", () => read() >= first.length);
  assert.deepEqual([first[0], read()], [1, first.at(-1)]);
  await inspect(page, "unread");
  await scrollTo(page, 100, 400);
  await until(other, "all are read", () => read() === 100);
  await other.sendAndWait(conv, "No. 101.");
  await until(other, "the window has followed", () => read() === 101);
});

test("a search result leads into history, which pages both ways and keeps its place under a thread", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [other, conv] = [await peer(t, bob), `user:${alice}`];
  await sendNumbered(other, conv, 600);
  await other.sendAndWait(conv, "An answer", { re: 200 });
  const { page } = await signedIn(t, alice);
  await tap(page, "Search");
  await page.getByRole("textbox", { name: "Search messages" }).fill("200.");
  await tap(page, /No\. 200\./);
  await message(page, "No. 200.").waitFor();
  const around = await shown(page);
  assert.ok(around.includes(195) && around.includes(205), `${around}`);
  await inspect(page, "hit");
  await tap(page, "1 reply");
  await message(page, "An answer").waitFor();
  await inspect(page, "thread");
  await tap(page, "Back");
  assert.deepEqual(await shown(page), around);
  await scrollTo(page, 60, -400);
  await scrollTo(page, 320, 400);
  assert.equal(other.messages(conv).filter(({ state }) => state === "read").length, 0, "the unread messages before the hit were skipped");
  await tap(page, "Go to the latest message");
  await button(message(page, "An answer"), `${bob}: No. 200.`).tap();
  await message(page, "No. 199.").waitFor();
  assert.ok((await shown(page)).includes(200));
});

test("with 150 chats, a tall list is full, an archived mention shows, and a search finds every result", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [server, own, other] = await Promise.all([backend(), peer(t, alice), peer(t, bob)]);
  const group = await other.makeGroup("Old club", [alice]);
  await other.sendAndWait(group, { text: "@alice", mentions: [alice] });
  await own.setArchived(group, true);
  const needles = new Map([[0, "Oldest CAFÉ"], [70, "Middle café"], [149, "Newest cafe"]]);
  for (let at = 0; at < 150; at++) await server.send({ from: `${bob}-${at}`, to: { user: alice }, body: needles.get(at) ?? "Hello" });
  const { page } = await signedIn(t, alice);
  await page.setViewportSize({ width: SCREEN.width, height: 4000 });
  await button(page, new RegExp(`^${bob}-95 `)).waitFor();
  await page.setViewportSize(SCREEN);
  await page.getByRole("tab", { name: "Archived @ 1" }).tap();
  await button(page, /^Old club .* Mentions you/).waitFor();
  await inspect(page, "archived");

  await tap(page, "Search");
  const query = page.getByRole("textbox", { name: "Search messages" });
  await query.fill("cafe");
  await button(page, /Oldest CAFÉ/).waitFor();
  assert.deepEqual(await page.getByTestId("match").allTextContents(), ["cafe", "café", "CAFÉ"]);
  await inspect(page, "search");
  await (await peer(t, `${bob}-70`)).delete(`user:${alice}`, 1);
  await button(page, /Middle café/).waitFor({ state: "detached" });
  await query.fill("a b c d e f g h i");
  await page.getByText("Search for at most 8 words").waitFor();
});
