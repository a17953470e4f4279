/** The chat page in a real browser, as people use it. Whatever a page complains about fails its test. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { after, before, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import type axeCore from "axe-core";
import { build } from "esbuild";
import { type Browser, type BrowserContext, type BrowserContextOptions, chromium, type Locator, type Page } from "playwright-core";
import { address, skip } from "../../../sdk/typescript/tests/cluster.ts";

const ACTION_TIME_MAX_MS = 15_000;

/** Without the last one, a page of another site would have to ask people before it connects to this machine. */
const ARGS = ["--no-sandbox", "--disable-gpu", "--use-fake-device-for-media-stream", "--disable-features=LocalNetworkAccessChecks"];

export const IS_FIREFOX = process.env["TEST_BROWSER"] === "firefox";

let browser: Browser;
/** Firefox fails to open two windows at once. */
let opened: Promise<unknown> = Promise.resolve();
let server = "";

if (!skip) {
  before(async () => {
    [browser, server] = await Promise.all([launch(), address()]);
  });
  after(() => browser?.close());
}

function launch(): Promise<Browser> {
  const find = (command: string): string => execFileSync("sh", ["-c", command], { encoding: "utf8" }).trim();
  if (!IS_FIREFOX) return chromium.launch({ executablePath: find("command -v chromium"), args: ARGS });
  // From 1.65, Playwright sends a command that Firefox 157 does not know yet, so an older release drives it, over WebDriver BiDi.
  const { firefox } = createRequire(import.meta.url)("playwright-core-firefox") as typeof import("playwright-core");
  const firefoxUserPrefs = {
    // Without a display, Firefox assumes that nothing can hover.
    "ui.primaryPointerCapabilities": 6,
    "ui.prefersReducedMotion": 1,
    // No route reaches a worker's requests, so it would serve the embedded page.
    "dom.serviceWorkers.enabled": !process.env["PAGE_FROM_DISK"],
  };
  return firefox.launch({ channel: "moz-firefox", executablePath: find("command -v firefox-esr || command -v firefox"), firefoxUserPrefs });
}

export interface Opening extends BrowserContextOptions {
  /** As `127.0.0.1:8080`; the first replica by default. */
  readonly at?: string;
  /** What the browser says by itself when a server is away is no complaint. */
  readonly isCutOff?: boolean;
  /** Responses with these statuses are expected, and no complaint. */
  readonly failsWith?: readonly number[];
  /** Is done before the page is loaded. */
  readonly prepare?: (context: BrowserContext) => Promise<unknown>;
}

/** A page in a browser profile of its own: another device. */
export async function open(t: TestContext, path: string, { at = server, isCutOff = false, failsWith, prepare, ...options }: Opening = {}): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1200, height: 800 }, locale: "en-GB", ...options });
  const complaints: string[] = [];
  t.after(async () => {
    await context.close();
    assert.deepEqual(complaints, [], "the page complained");
  });
  if (process.env["PAGE_FROM_DISK"]) await serveFromDisk(context);
  await prepare?.(context);
  if (IS_FIREFOX) await context.addInitScript(revealFilledText);
  const opening = opened.then(() => context.newPage());
  opened = Promise.allSettled([opening]);
  const page = await opening;
  page.setDefaultTimeout(ACTION_TIME_MAX_MS);
  page.on("pageerror", (error) => complaints.push(error.message));
  // What the policy of the server forbids is an error here, too.
  page.on("console", (message) => {
    const isExpected = isCutOff && /^WebSocket (connection to|is already in CLOSING)|^Failed to load resource: net::/.test(message.text());
    if (failsWith?.some((status) => message.text().includes(`status of ${status}`))) return;
    if (message.type() === "error" && !isExpected) complaints.push(message.text());
  });
  await page.goto(`http://${at}${path}`);
  return page;
}

/** In Firefox, Playwright fills a field by assigning its `value`, which React takes for its own doing unless it forgets that value. */
function revealFilledText(): void {
  const forget = ({ isTrusted, target }: Event): unknown => isTrusted || (target as { _valueTracker?: { setValue(value: string): void } })._valueTracker?.setValue("\0");
  addEventListener("input", forget, { capture: true });
}

/** Replaces the page that is embedded in the server with the current sources, so that a change needs no Rust build. */
async function serveFromDisk(context: BrowserContext): Promise<void> {
  // Tests run from `node_modules/.cache/tests-…`.
  const source = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
  // React's warnings fail a test, but its development build is too slow to be measured.
  const minify = process.env["PAGE_FROM_DISK"] === "production";
  for (const [name, entry] of Object.entries({ "page.js": "main.tsx", "worker.js": "worker.ts", "page.css": "page.css" })) {
    const { outputFiles } = await build({ entryPoints: [source(`apps/web/src/${entry}`)], bundle: true, format: "esm", minify, write: false });
    await context.route(`**/${name}`, (route) => route.fulfill({ contentType: name.endsWith("css") ? "text/css" : "text/javascript", body: outputFiles[0]!.text }));
  }
}

/** Where `user` chats, with `other` or with nobody yet. */
export function as(user: string, other?: string): string {
  return `/?user=${encodeURIComponent(user)}${other === undefined ? "" : `#to=${encodeURIComponent(other)}`}`;
}

export function field(page: Page): Locator {
  return page.getByRole("textbox", { name: /^Message to/ });
}

export async function write(page: Page, text: string): Promise<void> {
  await field(page).fill(text);
  await field(page).press("Enter");
}

/** The message that says this. */
export function message(page: Page, text: string): Locator {
  return page.locator(".message").filter({ has: page.locator(".text").getByText(text) });
}

/** Waits until one's newest message has got so far: `Sent`, `Read`, … */
export async function reached(page: Page, state: string): Promise<void> {
  await page.locator(".message.mine").last().getByText(state, { exact: true }).waitFor({ state: "attached" });
}

/** The texts on the screen, without time and state. */
export function texts(page: Page): Promise<string[]> {
  const withoutDetails = (all: Element[]) => all.map((text) => (text.textContent ?? "").slice(0, -text.querySelector(".details")!.textContent!.length));
  return page.locator(".message .text").evaluateAll(withoutDetails);
}

/** Chooses something in a message's menu. */
export async function act(page: Page, text: string, item: string): Promise<void> {
  await message(page, text).hover();
  await message(page, text).getByRole("button", { name: "Message actions" }).click();
  await page.getByRole("menuitem", { name: item, exact: true }).click();
}

/** Chooses something in the open chat's menu, and in the menu that this opens. */
export async function choose(page: Page, ...items: readonly string[]): Promise<void> {
  await page.getByRole("button", { name: "Chat options" }).click();
  for (const item of items) await page.getByRole("menu").getByText(item, { exact: true }).click();
}

/** Chooses users by their IDs in a people picker's field. */
export async function pickPeople(input: Locator, ...users: readonly string[]): Promise<void> {
  for (const user of users) {
    await input.fill(user);
    await input.page().getByRole("option").first().click();
  }
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Nothing stands in the way of people who see, hear or move differently. `rules` limits the check to those of axe. */
export async function assertAccessible(page: Page, rules?: string[]): Promise<void> {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe);
  const run = (options: axeCore.RunOptions) => (globalThis as unknown as { axe: typeof axeCore }).axe.run(options);
  const { violations } = await page.evaluate(run, { resultTypes: ["violations"], ...(rules && { runOnly: rules }) } satisfies axeCore.RunOptions);
  assert.deepEqual(violations.map(({ id, nodes }) => [id, ...nodes.map((node) => `${node.html.slice(0, 160)} ${node.failureSummary}`)]), []);
}
