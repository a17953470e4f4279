/** The console's key and scopes, its views of the cluster, and its use in light, in dark and on a phone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backend, cells, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { assertAccessible } from "./browser.ts";
import { command, consoleKey, createKey, openConsole, perform, screenshot, signedIn, signIn } from "./console.ts";

const VIEWS = ["Reports", "Find", "Bans", "Webhooks", "Cells"];

async function reported(): Promise<{ author: string; conv: string }> {
  const [server, alice, author] = [await backend(), name("alice"), name("mallory")];
  const { conv } = await server.send({ from: author, to: { user: alice }, body: `Cheap watches at https://example.org/${"long".repeat(40)}` });
  assert.equal(await command(alice, { t: "report", conv, cseq: 1, reason: "spam" }), "ok");
  return { author, conv };
}

test("a wrong key is refused, and a valid one stays in memory only", { skip }, async (t) => {
  const key = await consoleKey();
  const page = await openConsole(t, "#bans", { failsWith: [401] });
  for (const [wrong, message] of [["ключ", "This is not an API key"], [`${key}x`, "does not accept this key"]] as const) {
    await signIn(page, wrong);
    await page.getByRole("alert").getByText(message).waitFor();
  }
  await screenshot(page, "sign-in");
  await signIn(page, ` ${key} `);
  await page.getByRole("heading", { name: "Bans" }).waitFor();
  assert.deepEqual(await page.context().storageState({ indexedDB: true }), { cookies: [], origins: [] });
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  assert.equal(`${page.url()} ${await page.content()}`.includes(key), false);
  await page.reload();
  await signIn(page, key);
  await page.getByRole("button", { name: "Sign out" }).click();
  assert.equal(await page.getByLabel("API key").inputValue(), "");
  assert.equal(await page.getByRole("navigation").count(), 0);
});

test("a missing scope is named, and a revoked key signs out", { skip }, async (t) => {
  const [{ author }, { key, revoke }] = [await reported(), await createKey("moderate")];
  const page = await openConsole(t, "", { failsWith: [401, 403] });
  const lacks = (scope: string) => page.getByRole("alert").getByText(`This key lacks the scope “${scope}”`).waitFor();
  await signIn(page, key);
  await perform(page.getByRole("article").filter({ hasText: author }), "Delete message");
  await lacks("write");
  await page.getByRole("button", { name: "Cancel" }).click();
  for (const [view, scope] of [["Webhooks", "events"], ["Cells", "read"]] as const) {
    await page.getByRole("link", { name: view }).click();
    await lacks(scope);
  }
  await revoke();
  await page.getByRole("button", { name: "Refresh" }).click();
  await page.getByRole("alert").getByText("no longer accepts the key").waitFor();
  await page.getByLabel("API key").waitFor();
});

test("every cell has its bars, and a subscription its backlog", { skip }, async (t) => {
  const { conv } = await reported();
  await (await backend()).pin(conv, 1);
  await (await connect(t, name("bob"))).sendAndWait("user:alice", "Hello");
  const page = await signedIn(t, "#cells");
  await page.getByRole("group", { name: "Cells" }).waitFor();
  assert.deepEqual(await page.getByRole("rowheader").allTextContents(), (await cells()).map((cell) => cell.name));
  const filled = (bars: Element[]) => bars.map((bar) => bar.clientWidth / (bar.parentElement?.clientWidth ?? 0));
  const shares = await page.locator("td:nth-child(2) .track div").evaluateAll(filled);
  assert.equal(shares.reduce((sum, share) => sum + share).toFixed(1), "1.0");
  assert.equal(await page.getByText(/% of [\d.,]+ \w+B$/).count(), shares.length);
  await screenshot(page, "cells");

  await page.getByRole("link", { name: "Webhooks" }).click();
  const backlog = page.getByRole("row", { name: /^tests Active/ }).getByRole("cell").nth(1);
  // The count can be 10 s old.
  for (let tries = 0; (await backlog.textContent()) === "0"; tries++) {
    assert.ok(tries < 30, "the backlog stays empty");
    await page.waitForTimeout(500);
    await page.getByRole("button", { name: "Refresh" }).click();
  }
  assert.match((await backlog.textContent()) ?? "", /^[1-9]\d*$/);
});

test("a silent leader, a full volume, a failing webhook and a lost server are visible", { skip }, async (t) => {
  const page = await signedIn(t, "#find", { isCutOff: true, colorScheme: "dark" });
  const load = { share: 0.3, sessions: 41_200, rate: 5300, used_bytes: 92 * 2 ** 30, total_bytes: 100 * 2 ** 30 };
  const all = [{ cell: "c0", load }, { cell: "c1", load: { share: 0.45, sessions: 9000, rate: 0 } }, { cell: "c2" }];
  await page.route("**/v1/cells", (route) => route.fulfill({ json: { cells: all } }));
  await page.route("**/v1/subscriptions", (route) => route.fulfill({ json: { subscriptions: [{ name: "crm", active: true, pending: 1200, error: "<b>500</b>" }] } }));
  await page.route("**/v1/bans?*", (route) => route.abort());
  await page.getByRole("link", { name: "Cells" }).click();
  await page.locator(".high").getByText("92% of 100 GiB").waitFor();
  await page.getByRole("row", { name: "c1 45% 9,000 0 Unknown" }).waitFor();
  await page.getByRole("row", { name: "c2 The leader did not answer" }).waitFor();
  await assertAccessible(page);
  await screenshot(page, "cells-troubled");
  await page.getByRole("link", { name: "Webhooks" }).click();
  await page.getByRole("row", { name: "crm Failing 1,200 <b>500</b>" }).waitFor();
  await page.getByRole("link", { name: "Bans" }).click();
  await page.getByRole("alert").getByText("The server did not answer").waitFor();
});

for (const [colorScheme, width] of [["light", 1200], ["dark", 360]] as const) {
  test(`every view is accessible and fits, ${colorScheme} at ${width} pixels`, { skip }, async (t) => {
    const { author } = await reported();
    const server = await backend();
    await server.ban(author);
    const page = await openConsole(t, "", { colorScheme, viewport: { width, height: 800 } });
    await page.getByLabel("API key").waitFor();
    await assertAccessible(page);
    await signIn(page, await consoleKey());
    for (const view of VIEWS) {
      await page.getByRole("link", { name: view, exact: true }).press("Enter");
      await page.locator("h1:focus").getByText(view).waitFor();
      await page.getByText("Loading…").waitFor({ state: "detached" });
      assert.deepEqual(await page.getByRole("alert").allTextContents(), []);
      await assertAccessible(page);
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
      await screenshot(page, `${view}-${colorScheme}`);
    }
  });
}
