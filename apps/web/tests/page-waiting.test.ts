/** What the page shows of changes that wait or have failed, and what a draft keeps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { attachmentsOf, defined } from "chatcells/ui";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";
import { act, as, choose, field, message, open, reached, write } from "./browser.ts";
import { interruptible } from "./outage.ts";
import { checkScreen, DESKTOP } from "./screens.ts";

test("offline, changes show at once and can be taken back, a report is not claimed, and a refused edit keeps its text", { skip }, async (t) => {
  const [alice, b, server] = [name("alice"), await connect(t, name("bob")), await backend()];
  const conv = await b.makeGroup("Team", [alice]);
  await b.sendAndWait(conv, "Buy my coins");
  const { page, begin, end } = await interruptible(t, `${as(alice)}#in=${conv}`);
  await write(page, "Tea at four?");
  await reached(page, "Sent");
  await begin();
  await act(page, "Tea at four?", "Edit");
  await write(page, "Tea at five?");
  await message(page, "Tea at five?").getByText("Waiting").waitFor({ state: "attached" });
  await act(page, "Buy my coins", "Thumbs up");
  await page.locator(".chip.waiting").waitFor();
  await act(page, "Buy my coins", "Report");
  await page.getByRole("menuitem", { name: "Spam" }).click();
  await choose(page, "Mute", "For 1 hour");
  await page.getByRole("link", { name: "Team" }).getByText("muted").waitFor({ state: "attached" });
  await checkScreen(page, "waiting");
  await act(page, "Buy my coins", "Take back: add a reaction");
  await page.locator(".chip").waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Review" }).click();
  await checkScreen(page, "waiting-list");
  await page.getByRole("listitem").filter({ hasText: "Waiting to mute the chat" }).getByRole("button", { name: "Take back" }).click();
  await page.getByText("muted", { exact: true }).waitFor({ state: "detached" });
  assert.equal(await page.getByText("Reported.").count(), 0);
  await page.keyboard.press("Escape");

  await server.setRestrictions(conv, { frozen: true });
  end();
  await page.getByText("Reported.").waitFor();
  await page.reload();
  await message(page, "Tea at four?").waitFor();
  await page.getByRole("button", { name: "1 change was not saved" }).click();
  await page.getByRole("dialog").getByText("Tea at five?").waitFor();
  await checkScreen(page, "failed-change");
  await server.setRestrictions(conv, {});
  await page.getByRole("button", { name: "Try again" }).click();
  await until(b, "the edit arrives", () => b.messages(conv)[1]?.body === "Tea at five?");
  assert.deepEqual(b.messages(conv)[0]?.reactions, {});
});

test("a reply with a file survives another chat and a reload, and a sign-out removes it", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const { conv } = await b.sendAndWait(`user:${alice}`, "The plan?");
  const page = await open(t, as(alice, bob), DESKTOP);
  const attach = async (): Promise<void> => {
    await page.locator("input[type=file]").setInputFiles({ name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("north") });
    await page.waitForFunction(() => Object.values(localStorage).some((value) => value.includes("plan.txt")));
  };
  await act(page, "The plan?", "Reply");
  await attach();
  await field(page).fill("Here");
  await page.evaluate(() => location.assign("#to=carol"));
  await page.getByRole("link", { name: "Draft: Here" }).waitFor();
  assert.equal(await page.locator(".about, .upload").count(), 0);
  await page.reload();
  await page.getByRole("link", { name: "Draft: Here" }).click();
  await page.locator(".about").getByText("The plan?").waitFor();
  await field(page).press("Enter");
  await until(b, "the reply", () => b.messages(conv).length === 2);
  const { body, re } = defined(b.messages(conv)[1]);
  const { url } = await b.download(conv, defined(attachmentsOf(body)[0]).id);
  assert.deepEqual([re, await (await fetch(url)).text()], [1, "north"]);

  await attach();
  await page.getByRole("button", { name: "More", exact: true }).click();
  await page.getByRole("menuitem", { name: "Sign out" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Sign out" }).click();
  await page.getByRole("heading", { name: "You are signed out" }).waitFor();
  const left = await page.evaluate(async () => {
    const settled = <T>(request: IDBRequest<T>) => new Promise<T>((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const files = await settled((await settled(indexedDB.open("chatcells-drafts"))).transaction("entries").objectStore("entries").count());
    return [files, Object.keys(localStorage).filter((key) => key.startsWith("draft"))];
  });
  assert.deepEqual(left, [0, []]);
});

test("a tall window is filled with chats, an old archived mention is counted, and yesterday does not stay today", { skip }, async (t) => {
  const alice = name("alice");
  const [a, b] = await Promise.all([connect(t, alice), connect(t, name("bob"))]);
  const conv = await b.makeGroup("Old", [alice]);
  await b.sendAndWait(conv, { text: `@${alice}`, mentions: [alice] });
  await until(a, "she has it", () => a.unread === 1);
  await a.setArchived(conv, true);
  await Promise.all(Array.from({ length: 90 }, (_, number) => a.sendAndWait(`user:friend-${number}`, "Hello")));
  const page = await open(t, as(alice), { ...DESKTOP, viewport: { width: 1200, height: 1440 }, prepare: (context) => context.clock.install() });
  const rows = page.getByRole("list", { name: "Chats", exact: true }).getByRole("link");
  await rows.nth(24).waitFor();
  await page.locator(".archive summary").getByText("mentions you").waitFor({ state: "attached" });
  await rows.first().click();
  await page.locator(".day").getByText("Today").waitFor();
  await checkScreen(page, "tall");
  await page.clock.fastForward("24:00:00");
  await page.locator(".day").getByText("Yesterday").waitFor();
});
