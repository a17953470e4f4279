/** Whatever a user does during an outage reaches the server later, in order, also after a reload or from another tab. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyMentions } from "chatcells";
import { attachmentsOf, textOf } from "chatcells/ui";
import type { Page } from "playwright-core";
import { act, as, choose, field, message, open, reached, write } from "./browser.ts";
import { address, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { groupOf, SIZES } from "./groups.ts";
import { interruptible } from "./outage.ts";
import { checkScreen } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

function attach(page: Page, ...names: string[]): Promise<void> {
  return page.locator("input[type=file]").setInputFiles(names.map((name) => ({ name, mimeType: "text/plain", buffer: Buffer.from(`content of ${name}`) })));
}

/** Waits until the outbox has stored what was sent. */
function draftIsGone(page: Page): Promise<unknown> {
  return page.waitForFunction(() => !Object.keys(localStorage).some((key) => key.startsWith("draft ")));
}

test("a deletion, a timer, a file, a text and a block outlast an outage and a reload, in order", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const { page, begin, end } = await interruptible(t, as(alice, bob));
  await write(page, "regretted");
  await reached(page, "Delivered");
  await begin();
  await act(page, "regretted", "Delete for everybody");
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await choose(page, "Disappearing messages", "After 5 minutes");
  await attach(page, "plan.txt");
  await write(page, "caption");
  await write(page, "meant to vanish");
  await write(page, "never mind");
  await act(page, "never mind", "Cancel sending");
  await message(page, "never mind").waitFor({ state: "detached" });
  await choose(page, `Block ${bob}`);
  await page.getByRole("dialog").getByRole("button", { name: "Block" }).click();
  const waiting = page.getByText(`Waiting to delete a message, set the timer to 5 minutes, block ${bob}`);
  await waiting.waitFor();
  await checkScreen(page, "outbox");
  await page.reload();
  await waiting.waitFor();
  assert.deepEqual([await field(page).inputValue(), await field(page).getAttribute("placeholder")], ["never mind", "Disappears after 5 minutes"]);

  end();
  await until(a, "bob is blocked", () => !!a.conversation(`user:${bob}`)?.blocked);
  const got = () => b.messages(`user:${alice}`);
  await until(b, "all have arrived", () => got().length === 3);
  assert.deepEqual(got().map(({ body, deleted, exp }) => (deleted ? "deleted" : [textOf(body), !!exp])), ["deleted", ["caption", true], ["meant to vanish", true]]);
  const { url } = await b.download(`user:${alice}`, attachmentsOf(got()[1]?.body)[0]?.id ?? "");
  assert.equal(await (await fetch(url)).text(), "content of plan.txt");
  await waiting.waitFor({ state: "detached" });
});

for (const size of SIZES) {
  test(`${size} members: a mention typed offline stays one, and a message behind a refused timer is not sent`, { skip }, async (t) => {
    const [alice, carol, b] = [name("alice"), name("carol"), await connect(t, name("bob"))];
    const conv = await groupOf(b, size, [alice, carol]);
    await b.changeRole(conv, alice, "admin");
    const { page, begin, end } = await interruptible(t, `${as(alice)}#in=${conv}`);
    await field(page).fill(`@${carol}`);
    await page.getByRole("option").first().waitFor();
    await write(page, "online");
    await reached(page, "Sent");
    await begin();
    await page.reload();
    await write(page, `@${carol} look`);
    await choose(page, "Disappearing messages", "After 5 minutes");
    await write(page, "secret");
    await reached(page, "Sending");
    await b.changeRole(conv, alice, "member");
    end();
    await page.getByText("Not sent: The timer could not be changed first.").waitFor();
    await page.getByText(/^Could not set the timer/).waitFor();
    await write(page, "last");
    await until(b, "the last one arrives", () => b.messages(conv).at(-1)?.body === "last");
    assert.deepEqual(b.messages(conv).slice(-2).map(({ body }) => bodyMentions(body)), [[carol], []]);
  });
}

test("a group that is created during an outage exists once after a reload", { skip }, async (t) => {
  const { page, begin, end } = await interruptible(t, as(name("alice")));
  await page.getByText("No chats yet").waitFor();
  await begin();
  await page.getByRole("button", { name: "New group" }).click();
  await page.getByLabel("Group name").fill("Offline crew");
  await page.getByRole("button", { name: "Create group" }).click();
  await page.getByText("The group will be created").waitFor();
  await page.reload();
  await page.getByText("Reconnecting since").waitFor();
  end();
  await page.getByRole("link", { name: "Offline crew" }).click();
  await page.getByText("Only you").waitFor();
});

test("an open tab sends what a closed tab has left, in the order in which all was written", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const { page, begin, end } = await interruptible(t, as(alice, bob));
  await write(page, "zero");
  await reached(page, "Delivered");
  const other = await page.context().newPage();
  await other.goto(`http://${await address()}${as(alice, bob)}`);
  await message(other, "zero").waitFor();
  await begin();
  await attach(other, "one.txt");
  for (const [tab, text] of [[other, "one"], [page, "two"], [other, "three"]] as const) {
    await write(tab, text);
    await message(tab, text).waitFor();
    await draftIsGone(tab);
  }
  await other.close();
  await write(page, "four");
  end();
  await until(b, "all have arrived", () => b.messages(`user:${alice}`).length === 5);
  assert.deepEqual(b.messages(`user:${alice}`).map(({ body }) => textOf(body)), ["zero", "one", "two", "three", "four"]);
});

test("a reload before the outbox has stored a message leaves its text in the draft", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")), { serviceWorkers: "block" });
  await write(page, "first");
  await reached(page, "Sent");
  // A transaction that never ends keeps the client's writes waiting.
  await page.evaluate(async () => {
    const request = indexedDB.open("chatcells");
    await new Promise((resolve) => request.addEventListener("success", resolve));
    const entries = request.result.transaction("entries", "readwrite").objectStore("entries");
    const spin = (): void => entries.count().addEventListener("success", spin);
    spin();
  });
  await write(page, "at risk");
  await field(page).fill("next");
  await page.reload();
  await message(page, "first").waitFor();
  assert.equal(await field(page).inputValue(), "at risk\nnext");
});

test("files that are taken out of the tray occupy no upload slots", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")));
  const names = Array.from({ length: 10 }, (_, number) => `${number}.txt`);
  for (let round = 0; round < 4; round++) {
    await attach(page, ...names);
    await page.locator('.upload[data-state="done"]').nth(9).waitFor();
    for (const name of names) await page.getByRole("button", { name: `Remove ${name}` }).dispatchEvent("click");
  }
  await attach(page, "kept.txt");
  await write(page, "Finally");
  await reached(page, "Sent");
});

test("the files of failed messages occupy no upload slots", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await connect(t, alice);
  await a.sendAndWait(`user:${bob}`, "Hello");
  const files = () => ({ files: Array.from({ length: 10 }, (_, number) => ({ id: new Blob([`${number}`]), name: `${number}.txt` })) });
  // The server takes the files, and then refuses the reply to a message that does not exist.
  for (let round = 0; round < 4; round++) await assert.rejects(a.sendAndWait(`user:${bob}`, files(), { re: 99 }), { code: 404 });
  assert.equal((await a.sendAndWait(`user:${bob}`, files())).cseq, 2);
});
