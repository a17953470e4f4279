/** The React hooks, through the example app in a real browser. It is a development build in strict mode, so React's warnings fail the test. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { Page, Route } from "playwright-core";
import { bodyFiles } from "../client/index.ts";
import { assertAccessible, open } from "../../../apps/web/tests/browser.ts";
import { address, name, site, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";
import { until } from "./until.ts";

// Tests run from `node_modules/.cache/tests-…`.
const EXAMPLE = fileURLToPath(new URL("../../../sdk/typescript/examples/react/", import.meta.url));

/** The app is on another origin than the cluster. */
async function openApp(t: TestContext, user: string): Promise<Page> {
  const { outputFiles } = await build({ entryPoints: [`${EXAMPLE}main.tsx`], bundle: true, format: "esm", write: false });
  const serve = (route: Route) =>
    route.fulfill(route.request().url().endsWith("/main.js") ? { contentType: "text/javascript", body: outputFiles[0]?.text ?? "" } : { path: `${EXAMPLE}index.html` });
  const path = `/#server=http://${await address()}&token=${await token(user)}`;
  const page = await open(t, path, { at: site, prepare: (context) => context.route(`http://${site}/**`, serve) });
  await page.getByText("live", { exact: true }).waitFor();
  return page;
}

test("the hooks follow conversations, messages, typing and presence", { skip }, async (t) => {
  const [a, b, c] = [name("alice"), name("bob"), name("carol")];
  const [page, bob, carol] = await Promise.all([openApp(t, a), connect(t, b), connect(t, c)]);
  const { conv } = await bob.sendAndWait(`user:${a}`, { text: "<b>Hello</b>" });
  await carol.sendAndWait(`user:${a}`, "Hi");
  await page.getByRole("button", { name: `${b} (online), 1 unread` }).click();
  await page.getByRole("list", { name: "Messages" }).getByText("<b>Hello</b>").waitFor();
  await until(bob, "that it was read", () => bob.messages(conv)[0]?.state === "read");

  bob.typing(conv);
  await page.getByText(`${b} is typing`).waitFor();
  await page.getByRole("textbox", { name: "Message" }).fill("Hello, Bob");
  await until(bob, "that Alice types", () => bob.whoTypes(conv).includes(a));
  await page.keyboard.press("Enter");
  await until(bob, "the reply", () => bob.messages(conv)[1]?.body === "Hello, Bob");
  bob.markRead(conv, 2);
  await page.getByRole("listitem").filter({ hasText: "Hello, Bob" }).getByText("read").waitFor();
  await assertAccessible(page);

  // The heading stops watching Bob, and the list must continue.
  await page.getByRole("button", { name: `${c} (online), 1 unread` }).click();
  await page.getByRole("heading", { name: `${c} (online)` }).waitFor();
  await page.getByRole("button", { name: `${b} (online)` }).waitFor();
  await bob.close();
  await page.getByRole("button", { name: b, exact: true }).waitFor({ timeout: 45_000 });
});

test("the app uploads a file with progress into a new conversation, and downloads it", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [page, bob] = await Promise.all([openApp(t, a), connect(t, b)]);
  await page.getByRole("textbox", { name: "Start a chat with" }).fill(b);
  await page.keyboard.press("Enter");
  const buffer = Buffer.alloc(300_000, "notes ");
  await page.getByLabel("Send a file").setInputFiles({ name: "notes.txt", mimeType: "text/plain", buffer });
  await page.getByText("Uploaded 300000 of 300000 bytes").waitFor();
  await until(bob, "the message", () => bodyFiles(bob.messages(`user:${a}`)[0]?.body)[0]?.name === "notes.txt");

  await page.getByRole("listitem").getByText(/sent|delivered/).waitFor();
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "notes.txt" }).click()]);
  assert.ok(buffer.equals(await readFile(await download.path())));
});

test("a sign-out in one tab reaches the hooks of another", { skip }, async (t) => {
  const page = await openApp(t, name("alice"));
  const other = await page.context().newPage();
  await other.goto(page.url());
  await other.getByText("live", { exact: true }).waitFor();
  await page.getByRole("button", { name: "Sign out" }).click();
  for (const tab of [page, other]) await tab.getByText("You are signed out.").waitFor();
});
