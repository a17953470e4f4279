/** The console in a real browser, and the users and reports that its tests need. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { BrowserContext, Locator, Page } from "playwright-core";
import { address, apiUrl, name, token } from "../../../sdk/typescript/tests/cluster.ts";
import { type Opening, open } from "./browser.ts";

const { CHATCTL: chatctl = "", CHATCELLS_DATA: data = "", PAGE_FROM_DISK, CONSOLE_SCREENSHOTS } = process.env;

/** A change of the keys reaches the replicas within 5 s. */
const KEY_TIME_MAX_MS = 15_000;

async function keys(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(chatctl, ["keys", ...args, "--data", data])).stdout.trim();
}

async function untilKey(key: string, isAccepted: boolean): Promise<void> {
  const url = `${await apiUrl()}/v1/bans`;
  for (const until = Date.now() + KEY_TIME_MAX_MS; ; await sleep(100)) {
    const response = await fetch(url, { headers: { authorization: `Bearer ${key}` } });
    await response.arrayBuffer();
    if ((response.status !== 401) === isAccepted) return;
    assert.ok(Date.now() < until, "the change of the key did not reach the replica");
  }
}

export async function createKey(scopes: string): Promise<{ key: string; revoke: () => Promise<void> }> {
  const id = name("console");
  const key = await keys("create", id, "--scopes", scopes);
  await untilKey(key, true);
  return { key, revoke: () => keys("revoke", id).then(() => untilKey(key, false)) };
}

let fullKey: ReturnType<typeof createKey> | undefined;

/** A key with the scopes that the console uses. */
export async function consoleKey(): Promise<string> {
  fullKey ??= createKey("read,write,moderate,events");
  return (await fullKey).key;
}

/** Keeps the server's headers, and with them its content security policy. */
async function serveFromDisk(context: BrowserContext): Promise<void> {
  for (const [path, file] of [["", "index.html"], ["/console.js", "console.js"], ["/console.css", "console.css"]]) {
    // Tests run from `node_modules/.cache/tests-…`.
    const body = readFileSync(new URL(`../../../cell/api/console/${file}`, import.meta.url));
    await context.route(`${await apiUrl()}/console${path}`, async (route) => {
      const { "content-length": _, ...headers } = (await route.fetch()).headers();
      await route.fulfill({ headers, body });
    });
  }
}

export async function openConsole(t: TestContext, fragment = "", options: Opening = {}): Promise<Page> {
  return open(t, `/console${fragment}`, { at: new URL(await apiUrl()).host, ...(PAGE_FROM_DISK && { prepare: serveFromDisk }), ...options });
}

export async function signIn(page: Page, key: string): Promise<void> {
  await page.getByLabel("API key").fill(key);
  await page.keyboard.press("Enter");
}

export async function signedIn(t: TestContext, fragment = "", options: Opening = {}): Promise<Page> {
  const page = await openConsole(t, fragment, options);
  await signIn(page, await consoleKey());
  await page.getByRole("button", { name: "Sign out" }).waitFor();
  return page;
}

/** Starts the action, and confirms it after `fill`. */
export async function perform(within: Locator, label: string, fill?: (dialog: Locator) => Promise<unknown>): Promise<void> {
  await within.getByRole("button", { name: label, exact: true }).click();
  const dialog = within.page().getByRole("dialog", { name: label });
  await fill?.(dialog);
  await dialog.getByRole("button", { name: label }).click();
}

export async function find(page: Page, by: string, value: string): Promise<void> {
  await page.getByRole("link", { name: "Find", exact: true }).click();
  await page.locator("h1:focus").waitFor();
  await page.getByLabel("Find by").selectOption({ label: by });
  await page.getByLabel("Exact value").fill(value);
  await page.keyboard.press("Enter");
}

/** Gives a command as this user's client, and returns the name of the error, or `ok`. */
export async function command(user: string, frame: object): Promise<string> {
  const headers = { authorization: `Bearer ${await token(user)}` };
  const response = await fetch(`http://${await address()}/v1/cmd?dev=tests`, { method: "POST", headers, body: JSON.stringify({ cmds: [{ id: 1, ...frame }] }) });
  const body = (await response.json()) as { name?: string; frames?: { t: string; name?: string }[] };
  return body.name ?? body.frames?.[0]?.name ?? String(body.frames?.[0]?.t);
}

/** Saves a picture if `CONSOLE_SCREENSHOTS` names a folder. */
export async function screenshot(page: Page, title: string): Promise<void> {
  if (CONSOLE_SCREENSHOTS) await page.screenshot({ path: `${CONSOLE_SCREENSHOTS}/${title}.png` });
}
