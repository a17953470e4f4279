/** Pinned messages, renaming and transferring a group, and clearing a history, on the page. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BrowserContext, Locator, Page } from "playwright-core";
import { act, as, assertAccessible, choose, field, message, open, texts, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

const MARKUP = "<img src=x> <b>Crew</b>";
/** axe would measure the contrast of a dialog that is still fading in. */
const STILL = { reducedMotion: "reduce" } as const;

function pins(page: Page): Locator {
  return page.getByRole("region", { name: "Pinned messages" });
}

/** Opens a menu by keyboard, returns its items and closes it. */
async function offered(page: Page, opener: Locator): Promise<string[]> {
  await opener.press("Enter");
  await page.getByRole("menu").waitFor();
  const items = await page.getByRole("menuitem").allTextContents();
  await page.keyboard.press("Escape");
  await page.getByRole("menu").waitFor({ state: "detached" });
  return items;
}

/** Makes the page see a cluster whose feature level has not been raised. */
function withoutFeatures(context: BrowserContext): Promise<unknown> {
  return context.routeWebSocket(/\/v1\/ws/, (socket) => {
    socket.connectToServer().onMessage((text) => socket.send(String(text).replace(/"features":\[[^\]]*\]/, '"features":[]')));
  });
}

test("the bar shows pinned messages as text and jumps to them by keyboard, and clearing removes them for one user", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [b, to] = [await connect(t, bob), `user:${alice}`];
  await b.send(to, MARKUP);
  await b.send(to, "two");
  await until(b, "both are sent", () => b.messages(to).at(-1)?.cseq === 2);
  await b.pin(to, 1, true);
  const a = await open(t, as(alice, bob), STILL);
  await pins(a).getByText(MARKUP).waitFor();
  assert.equal(await pins(a).locator("img").count(), 0);

  await act(a, "two", "Pin");
  await pins(a).getByRole("button", { name: /Pinned message 1 of 2\s*two/ }).waitFor();
  await assertAccessible(a);
  await pins(a).getByRole("button", { name: "Next pinned message" }).press("Enter");
  await pins(a).getByRole("button", { name: "Pinned message 2 of 2" }).press("Enter");
  await message(a, MARKUP).and(a.locator(":focus")).waitFor();
  await act(a, MARKUP, "Unpin");
  await pins(a).getByRole("button", { name: /Pinned message\s*two/ }).waitFor();
  await pins(a).getByRole("button", { name: "Unpin this message" }).press("Enter");
  await a.getByRole("button", { name: "Unpin", exact: true }).press("Enter");
  await pins(a).waitFor({ state: "hidden" });
  await field(a).and(a.locator(":focus")).waitFor();

  await b.pin(to, 2, true);
  await pins(a).waitFor();
  await choose(a, "Clear history");
  await a.getByRole("button", { name: "Cancel" }).press("Enter");
  assert.deepEqual(await texts(a), [MARKUP, "two"]);
  await choose(a, "Clear history");
  await assertAccessible(a);
  await a.getByRole("button", { name: "Clear", exact: true }).press("Enter");
  await pins(a).waitFor({ state: "hidden" });
  await write(a, "three");
  await until(b, "bob has all three", () => b.messages(to).length === 3);
  await a.reload();
  await message(a, "three").waitFor();
  assert.deepEqual(await texts(a), ["three"]);
});

test("the role decides who may pin, rename and transfer a group", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const group = await b.makeGroup("Team", [alice]);
  await b.send(group, "one");
  await until(b, "it is sent", () => b.messages(group)[0]?.cseq === 1);
  await b.pin(group, 1, true);
  const a = await open(t, as(alice), STILL);
  await a.getByRole("link", { name: "Team" }).click();
  await pins(a).getByText("one").waitFor();
  await a.getByRole("button", { name: "Members" }).click();
  await a.getByRole("dialog").getByText(bob).waitFor();
  assert.equal(await a.getByLabel("Group name").isVisible(), false);
  await a.keyboard.press("Escape");
  await a.locator("dialog").waitFor({ state: "detached" });
  assert.deepEqual((await offered(a, message(a, "one"))).filter((item) => /pin/i.test(item)), []);
  assert.equal(await pins(a).getByRole("button").count(), 1);

  await b.changeRole(group, alice, "owner");
  await pins(a).getByRole("button", { name: "Unpin this message" }).waitFor();
  await a.getByRole("button", { name: "Members" }).click();
  await a.getByLabel("Group name").fill(MARKUP);
  await a.getByLabel("Group name").press("Enter");
  const dialog = a.getByRole("dialog", { name: MARKUP });
  await dialog.getByRole("heading", { name: MARKUP }).waitFor();
  await a.locator("main h1").getByText(MARKUP).waitFor();
  await assertAccessible(a);

  await dialog.getByRole("button", { name: `Actions for ${bob}` }).press("Enter");
  await a.getByRole("menuitem", { name: "Make owner" }).press("Enter");
  await a.getByRole("dialog", { name: `Make ${bob} the owner?` }).getByRole("button", { name: "Make owner" }).press("Enter");
  await dialog.getByRole("listitem").filter({ hasText: bob }).getByText("Owner", { exact: true }).waitFor();
  assert.equal(await dialog.getByRole("button", { name: /^Actions for/ }).count(), 0);
});

test("the page offers no feature that the cluster does not report", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const owner = await connect(t, alice);
  await owner.send(await owner.makeGroup("Team", [bob]), "one");
  const a = await open(t, as(alice), { prepare: withoutFeatures });
  await a.getByRole("link", { name: "Team" }).click();
  await message(a, "one").waitFor();
  await a.getByRole("button", { name: "Members" }).click();
  assert.deepEqual(await offered(a, a.getByRole("button", { name: `Actions for ${bob}` })), ["Make admin", "Remove from group"]);
  assert.equal(await a.getByLabel("Group name").isVisible(), false);
  await a.getByRole("button", { name: "Close" }).click();
  await a.locator("dialog").waitFor({ state: "detached" });
  assert.deepEqual(await offered(a, a.getByRole("button", { name: "Chat options" })), ["Disappearing messages", "Mute", "Archive"]);
  assert.deepEqual((await offered(a, message(a, "one"))).filter((item) => /pin|thread/i.test(item)), []);
  assert.equal(await a.getByRole("button", { name: "Attach files" }).count(), 0);
  assert.deepEqual((await offered(a, a.getByRole("button", { name: "More", exact: true }))).filter((item) => /profile|mentions/i.test(item)), []);
  await a.getByLabel("Find or start a chat").fill("one");
  await a.getByRole("link", { name: "Write to one" }).waitFor();
  assert.equal(await a.getByRole("heading", { name: "Messages" }).count(), 0);
});
