/** The components, through the guide's example, on another site. It is a development build in strict mode, so React's warnings fail a test. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { type BuildOptions, build } from "esbuild";
import type { Page, Route } from "playwright-core";
import { message, open, reached, write } from "../../../apps/web/tests/browser.ts";
import { checkScreen, DESKTOP } from "../../../apps/web/tests/screens.ts";
import { defined } from "../ui/index.ts";
import { address, backend, name, site, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";

// Tests run from `node_modules/.cache/tests-…`.
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const GUIDE = await readFile(`${ROOT}docs/guides/react-components.md`, "utf8");
const EXAMPLE = defined(/^`{3}tsx\n(.*?)^`{3}/ms.exec(GUIDE)?.[1]);
/** As the guide says. */
const LEN_MAX = 120_000;

/** The script, and then the style sheet. */
async function bundle(program: string, options: BuildOptions = {}): Promise<string[]> {
  const stdin = { contents: program.replace("chatcells/react-dom/", "./sdk/typescript/react-dom/"), loader: "tsx", resolveDir: ROOT } as const;
  const { outputFiles = [] } = await build({ stdin, absWorkingDir: ROOT, bundle: true, format: "esm", jsx: "automatic", write: false, outdir: ".", ...options });
  return outputFiles.map(({ text }) => text);
}

async function renderOnServer(example: string, element: string): Promise<string> {
  const [script = ""] = await bundle(`${example}; import { renderToString } from "react-dom/server"; export const html = renderToString(${element});`, { format: "cjs", platform: "node" });
  const module = { exports: { html: "" } };
  new Function("module", "require", script)(module, createRequire(import.meta.url));
  return module.exports.html;
}

/** Renders `element` on a server, and hydrates it in a page that has content of its own. */
async function openSite(t: TestContext, user: string, element: string, dir = "ltr"): Promise<Page> {
  const example = `${EXAMPLE}; const url = "http://127.0.0.1:8080"`.replaceAll("127.0.0.1:8080", await address());
  const hydrate = `import { StrictMode } from "react"; import { hydrateRoot } from "react-dom/client"; hydrateRoot(document.querySelector("#chat"), <StrictMode>${element}</StrictMode>);`;
  const [[script, styles], html] = await Promise.all([bundle(`${example}; ${hydrate}`), renderOnServer(example, element)]);
  const head = '<meta charset="utf-8"><title>Shop</title><link rel="stylesheet" href="/main.css"><script type="module" src="/main.js"></script>';
  const files: Record<string, [contentType: string, body?: string]> = {
    "/": ["text/html", `<!doctype html><html lang="en" dir="${dir}">${head}<main><h1>Shop</h1><button>Buy</button><div id="chat">${html}</div></main>`],
    "/main.js": ["text/javascript", script],
    "/main.css": ["text/css", styles],
    "/chat-token": ["text/plain", await token(user)],
  };
  const serve = (route: Route): Promise<void> => {
    const [contentType, body] = files[new URL(route.request().url()).pathname] ?? [];
    return route.fulfill({ contentType, body });
  };
  return open(t, "/", { ...DESKTOP, at: site, prepare: (context) => context.route(`http://${site}/**`, serve) });
}

test("a whole chat takes at most 15 lines and 120 KB beside React, and renders on a server", async (t) => {
  assert.ok(EXAMPLE.trim().split("\n").length <= 15);
  const files = await bundle(EXAMPLE, { minify: true, external: ["react", "react-dom"] });
  const length = files.reduce((sum, text) => sum + gzipSync(text).length, 0);
  t.diagnostic(`${length} bytes`);
  assert.ok(files.length === 2 && length < LEN_MAX, `${length} bytes`);
  assert.match(await renderOnServer(EXAMPLE, '<Messages user="alice" />'), /^<div class="chatcells">.*Loading…/);
});

test("the example chats on another site, leaves that site's styles alone, and formats an assistant's Markdown", { skip }, async (t) => {
  const [alice, bot, server] = [name("alice"), name("bot"), await backend()];
  const page = await openSite(t, alice, `<Messages user="${alice}" />`);
  await page.getByLabel("Find or start a chat").fill(bot);
  await page.getByRole("link", { name: `Write to ${bot}` }).click();
  await write(page, "Which **bike**?");
  await reached(page, "Sent");
  const stream = await server.openStream({ from: bot, to: { user: alice } });
  await stream.finish(`## Bikes\n1. **City** &amp; \`town\`\n2. [shop](https://example.org/a) [evil](javascript:alert(1)) ![pixel](https://example.org/p.png)\n\n<img src=x onerror=alert(1)>\n\n| Size | Price |\n|---|--:|\n| M | 300 |\n\n\`\`\`\n<b>code</b>\n\`\`\``);
  const answer = message(page, "Bikes");
  await answer.getByRole("cell", { name: "300" }).waitFor();
  assert.deepEqual(await answer.locator("ol > li").allTextContents(), ["City & town", "shop evil pixel"]);
  assert.deepEqual(await answer.locator("a").evaluateAll((links) => links.map((link) => link.getAttribute("href"))), ["https://example.org/a", "https://example.org/p.png"]);
  assert.deepEqual([await page.locator("strong").allTextContents(), await page.locator(".text :is(img, b)").count()], [["City"], 0]);
  await answer.getByText("<img src=x onerror=alert(1)>").waitFor();
  assert.equal(await page.getByRole("button", { name: "Buy" }).evaluate((button) => getComputedStyle(button).borderRadius), "0px");
  await checkScreen(page, "embedded");
});

test("one conversation is translated, runs from right to left, and takes the application's slots", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  await b.sendAndWait(`user:${alice}`, { order: 4711 });
  await b.sendAndWait(`user:${alice}`, { text: "مرحبا", files: [{ id: new File(["x"], "a.gpx"), name: "a.gpx" }] });
  const slots = 'renderBody={({ body }) => body.order && <b>Order {body.order}</b>} renderAttachment={({ name }) => <i>Map of {name}</i>}';
  const strings = 'strings={{ "Write a message": "اكتب رسالة", Today: "اليوم" }} locale="ar"';
  const page = await openSite(t, alice, `<Chat url={url} user="${alice}" token={token} conv="user:${bob}" ${strings} ${slots} />`, "rtl");
  for (const text of ["Order 4711", "Map of a.gpx", "مرحبا", "اليوم"]) await page.getByText(text).waitFor();
  await page.getByPlaceholder("اكتب رسالة").fill("شكرا");
  await page.keyboard.press("Enter");
  await reached(page, "Delivered");
  const [theirs, mine] = await Promise.all(["مرحبا", "شكرا"].map(async (text) => defined(await message(page, text).locator(".bubble").boundingBox()).x));
  assert.ok(defined(mine) < defined(theirs), "the user's own messages are on the left");
  await checkScreen(page, "rtl");
});
