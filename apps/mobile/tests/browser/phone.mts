/** The web build in Chromium at the size of a phone, and the other users as clients in Node.js. An error in the page fails its test. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, type TestContext } from "node:test";
import type axeCore from "axe-core";
import { chromium, type Locator, type Page } from "playwright-core";
import { bodyFiles, type ChatClient, openClient } from "../../../../sdk/typescript/client/index.ts";
import { address, token } from "../../../../sdk/typescript/tests/cluster.ts";
import { until } from "../../../../sdk/typescript/tests/until.ts";
import { type Site, serve } from "./site.mts";

export { backend, cells, name, token } from "../../../../sdk/typescript/tests/cluster.ts";
export { until };

export const SCREEN = { width: 390, height: 844 };
const ACTION_TIME_MAX_MS = 20_000;
const LONG_PRESS_MS = 700;
const ARGS = ["--no-sandbox", "--disable-gpu", "--disable-background-networking", "--use-fake-device-for-media-stream", "--use-fake-ui-for-media-stream"];
/** What the browser itself logs while a server is away. */
const UNREACHABLE = /^WebSocket (connection to|is already in CLOSING)|^Failed to load resource: (net::|.* 503)/;

const { WEB_BUILD = "dist", SCREENSHOTS } = process.env;
const browser = await chromium.launch({ executablePath: execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(), args: ARGS });
after(() => browser.close());

export interface Phone {
  readonly page: Page;
  readonly site: Site;
}

/** A new device, on the sign-in screen. */
export async function newPhone(t: TestContext): Promise<Phone> {
  const site = await serve(WEB_BUILD, await address());
  const context = await browser.newContext({ viewport: SCREEN, deviceScaleFactor: SCREENSHOTS ? 2 : 1, isMobile: true, hasTouch: true, locale: "en-GB" });
  const page = await context.newPage();
  const complaints: string[] = [];
  t.after(async () => {
    if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `end of ${t.name.slice(0, 30)}.png`) });
    await context.close();
    site.close();
    assert.deepEqual(complaints, [], "the page complained");
  });
  page.setDefaultTimeout(ACTION_TIME_MAX_MS);
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => message.type() === "error" && !UNREACHABLE.test(message.text()) && complaints.push(message.text()));
  await page.goto(site.url);
  return { page, site };
}

export async function signedIn(t: TestContext, user: string): Promise<Phone> {
  const phone = await newPhone(t);
  await signIn(phone.page, await token(user));
  return phone;
}

export async function signIn(page: Page, jwt: string): Promise<void> {
  await page.getByLabel("Token").fill(jwt);
  await tap(page, "Sign in");
  await button(page, "New chat").waitFor();
}

export async function reconnect({ page, site }: Phone): Promise<void> {
  site.setOffline(false);
  await page.evaluate(() => dispatchEvent(new Event("online")));
}

export async function peer(t: TestContext, user: string): Promise<ChatClient> {
  const chat = await openClient({ urls: [`http://${await address(1)}`], token: await token(user) });
  t.after(() => chat.close());
  await chat.ready();
  return chat;
}

export function button(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole("button", { name, exact: true });
}

/** Taps these buttons, one after the other. */
export async function tap(page: Page, ...names: readonly (string | RegExp)[]): Promise<void> {
  for (const name of names) await button(page, name).tap();
}

export function hold(target: Locator): Promise<void> {
  return target.click({ delay: LONG_PRESS_MS });
}

export interface Chosen {
  readonly name: string;
  readonly mimeType: string;
  readonly buffer: Buffer;
}

/** `source` is an entry of the attach menu. Pass a large file as its path, because a buffer reaches the browser slowly. */
export async function attach(page: Page, source: string, ...files: Chosen[] | string[]): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), tap(page, "Attach", source)]);
  await chooser.setFiles(files);
}

/** The bytes of a file of the message with this `cseq`, once it has arrived. */
export async function received(chat: ChatClient, conv: string, cseq: number, at = 0): Promise<Buffer> {
  await until(chat, `message ${cseq}`, () => chat.messages(conv).length >= cseq);
  const { url } = await chat.download(conv, bodyFiles(chat.messages(conv)[cseq - 1]?.body)[at]?.id ?? "");
  return Buffer.from(await (await fetch(url)).arrayBuffer());
}

export function field(page: Page): Locator {
  return page.getByRole("textbox", { name: "Message", exact: true });
}

export async function write(page: Page, text: string): Promise<void> {
  await field(page).fill(text);
  await tap(page, "Send");
}

export function message(page: Page, text: string): Locator {
  return page.getByRole("log").getByTestId("message").filter({ has: page.getByText(text, { exact: true }) });
}

/** Waits until one's own message is `Sending`, `Sent`, `Delivered` or `Read`. */
export function reached(page: Page, text: string, state: string): Promise<void> {
  return button(message(page, text), new RegExp(`^Message actions.*, (${state})$`)).waitFor();
}

/** Chooses something in a message's menu. */
export async function act(page: Page, text: string, ...items: readonly string[]): Promise<void> {
  await button(message(page, text), /^Message actions/).tap();
  await tap(page, ...items);
}

/** Everything that the browser stores for the app, byte by byte. */
export function storedText(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const read = async (folder: FileSystemDirectoryHandle): Promise<string> => {
      let text = "";
      for await (const entry of folder.values()) text += entry.kind === "file" ? await (await entry.getFile()).text() : await read(entry);
      return text;
    };
    return JSON.stringify([localStorage, sessionStorage, await indexedDB.databases(), location.href]) + (await read(await navigator.storage.getDirectory()));
  });
}

/** Waits until the store has exactly this draft, and is no longer being written. Writes reach it in order, so all earlier ones are complete then. */
export async function untilStored(page: Page, draft: string): Promise<void> {
  // A file cannot be read while it is being written.
  const read = (): Promise<string> => storedText(page).catch((error) => (/NotReadable/.test(error.message) ? "" : Promise.reject(error)));
  for (const end = Date.now() + ACTION_TIME_MAX_MS; ; ) {
    const stored = await read();
    if (stored.includes(JSON.stringify(draft)) && stored === (await read())) return;
    assert.ok(Date.now() < end, `the draft "${draft}" was not stored`);
  }
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** Checks the screen with axe, light and dark, and saves both pictures if $SCREENSHOTS names a folder. */
export async function inspect(page: Page, title: string): Promise<void> {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe);
  for (const [colorScheme, background] of [["dark", "rgb(21, 28, 33)"], ["light", "rgb(255, 255, 255)"]] as const) {
    await page.emulateMedia({ colorScheme });
    await page.waitForFunction((colour) => getComputedStyle(document.querySelector("main > div") as Element).backgroundColor === colour, background);
    if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `${title}-${colorScheme}.png`) });
    const options: axeCore.RunOptions = { resultTypes: ["violations"], runOnly: colorScheme === "dark" ? ["color-contrast"] : ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"] };
    const { violations } = await page.evaluate((options) => (globalThis as unknown as { axe: typeof axeCore }).axe.run(options), options);
    assert.deepEqual(violations.map(({ id, nodes }) => [id, ...nodes.map((node) => `${node.html.slice(0, 200)} ${node.failureSummary}`)]), [], title);
  }
}
