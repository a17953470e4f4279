/** Photos and files: sending them in three ways, showing them, and keeping dangerous ones inert. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { attachmentsOf, defined } from "chatcells/ui";
import type { Locator, Page } from "playwright-core";
import { act, as, field, message, open, reached, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { photo, type TestFile } from "./photo.ts";
import { actByKeys, activate, checkScreen, DESKTOP, tabTo, WIDTHS } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

const FILE_URLS = "**/v1/files/**";
const SCRIPT = '<script>localStorage.setItem("ran", "yes")</script>';

function textFile(name: string, content: string, mimeType = "text/plain"): TestFile {
  return { name, mimeType, buffer: Buffer.from(content) };
}

async function pick(page: Page, ...files: TestFile[]): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), activate(page.getByRole("button", { name: "Attach files" }))]);
  await chooser.setFiles(files);
}

/** Dispatches what the browser does when the user pastes or drops a file. */
async function hand(target: Locator, type: "paste" | "dragover" | "drop", { name, mimeType, buffer }: TestFile): Promise<void> {
  const dispatch = (element: Element, { type, name, mimeType, bytes }: { type: string; name: string; mimeType: string; bytes: number[] }) => {
    const data = new DataTransfer();
    data.items.add(new File([new Uint8Array(bytes)], name, { type: mimeType }));
    const init = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
    element.dispatchEvent(type === "paste" ? new ClipboardEvent(type, init) : new DragEvent(type, init));
  };
  await target.evaluate(dispatch, { type, name, mimeType, bytes: [...buffer] });
}

/** Holds back uploads or downloads until the returned function is called. */
async function hold(page: Page, method: "PUT" | "GET"): Promise<() => void> {
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route(FILE_URLS, (route) => (route.request().method() === method ? released.then(() => route.fallback()) : route.fallback()));
  return release;
}

for (const [width, options] of WIDTHS) {
  test(`${width}: a photo and a file are sent, keep their place while loading, and open`, { skip }, async (t) => {
    const [alice, bob] = [name("alice"), name("bob")];
    const b = await connect(t, bob);
    const page = await open(t, as(alice, bob), { ...options, serviceWorkers: "block" });
    const lake = await photo(page, "lake.jpg", 1_800, 1_200);
    await pick(page, lake, textFile("tickets.txt", "two tickets"));
    await page.locator('.upload[data-state="done"]').nth(1).waitFor();
    await checkScreen(page, "tray");
    const release = await hold(page, "GET");
    await tabTo(field(page));
    await page.keyboard.type("The view");
    await page.keyboard.press("Enter");
    await reached(page, "Delivered");
    const sent = message(page, "The view");
    const before = await sent.boundingBox();
    assert.equal(await sent.locator(".photo.loaded").count(), 0);
    release();
    await sent.locator(".photo.loaded").waitFor();
    assert.deepEqual(await sent.boundingBox(), before, "nothing has moved");
    const pixels = (image: Locator) => image.evaluate((image: HTMLImageElement) => [image.naturalWidth, image.naturalHeight]);
    assert.deepEqual(await pixels(sent.locator(".photo img")), [720, 480], "the thumbnail is shown");
    await checkScreen(page, "files");

    const [{ id, thumb, ...shown } = assert.fail()] = attachmentsOf(defined(b.messages(`user:${alice}`)[0]).body);
    assert.deepEqual(shown, { name: "lake.jpg", size: lake.buffer.length, type: "image/jpeg", width: 1_800, height: 1_200 });
    const [original, small] = await Promise.all([id, defined(thumb)].map((file) => b.download(`user:${alice}`, file)));
    assert.ok(defined(small).size < defined(original).size / 4, "the recipient can fetch both");

    await actByKeys(sent, "View lake.jpg");
    assert.deepEqual(await pixels(page.getByRole("dialog").getByRole("img", { name: "lake.jpg" })), [1_800, 1_200]);
    await checkScreen(page, "lightbox");
    await page.keyboard.press("Escape");
    const [download] = await Promise.all([page.waitForEvent("download"), actByKeys(sent, "Download tickets.txt")]);
    assert.deepEqual([download.suggestedFilename(), await readFile(await download.path(), "utf8")], ["tickets.txt", "two tickets"]);
  });
}

test("pasted and dropped files show progress, can be cancelled, and are sent after the user has left", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const page = await open(t, as(alice, bob), { ...DESKTOP, serviceWorkers: "block", isCutOff: true });
  await page.getByRole("button", { name: "Attach files" }).waitFor();
  const release = await hold(page, "PUT");
  await hand(field(page), "paste", textFile("pasted.txt", "one"));
  await write(page, "Never mind");
  await act(page, "Never mind", "Cancel sending");
  await message(page, "Never mind").waitFor({ state: "detached" });
  // The text returns once the store has the cancellation.
  await page.waitForFunction((field) => (field as HTMLTextAreaElement).value === "Never mind", await field(page).elementHandle());

  await hand(field(page), "paste", await photo(page, "pasted.jpg", 60, 40));
  await hand(page.locator(".conversation .body"), "dragover", textFile("dropped.txt", "two"));
  await page.locator(".conversation.dropping").waitFor();
  await hand(page.locator(".conversation .body"), "drop", textFile("dropped.txt", "two"));
  await write(page, "Both");
  await page.getByRole("progressbar", { name: "Uploading files" }).waitFor();
  await message(page, "Both").locator(".photo.loaded").waitFor();
  await checkScreen(page, "progress");
  await page.goto(`${page.url().split("#")[0]}#to=${alice}`);
  await page.getByText("Notes to yourself").waitFor();
  release();
  await until(b, "it arrives", () => b.messages(`user:${alice}`).length === 1);
  assert.deepEqual(attachmentsOf(defined(b.messages(`user:${alice}`)[0]).body).map((file) => file.name), ["pasted.jpg", "dropped.txt"]);

  await field(page).evaluate((element) => {
    const clipboardData = new DataTransfer();
    clipboardData.items.add(new File([new Uint8Array(27_000_000)], "huge.bin"));
    element.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true }));
  });
  await write(page, "Too much");
  await page.getByText("Not sent: The file is 26 MB; the limit is 25 MB.").waitFor();
  await checkScreen(page, "refused");
});

test("six photos with their thumbnails become two messages, and the large view steps through an album", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")), DESKTOP);
  const lake = await photo(page, "lake.jpg", 1_800, 1_200);
  await pick(page, ...[1, 2, 3, 4, 5, 6].map((number) => ({ ...lake, name: `${number}.jpg` })));
  await write(page, "Album");
  await page.locator(".message").nth(1).getByText("Sent", { exact: true }).waitFor({ state: "attached" });
  assert.deepEqual(await page.locator(".message").evaluateAll((all) => all.map((row) => row.querySelectorAll(".photo").length)), [5, 1]);
  await page.getByRole("button", { name: "Image 5.jpg" }).click();
  await page.keyboard.press("ArrowRight");
  await page.getByRole("dialog", { name: "1.jpg (1 of 5)" }).getByRole("img").waitFor();
});

test("a dangerous name stays text, and SVG and HTML files are only ever saved", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const page = await open(t, as(alice, bob));
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">${SCRIPT}</svg>`;
  const html = textFile('"><img src=x onerror=alert(1)>\u202Egnp.html', SCRIPT, "text/html");
  await pick(page, textFile("drawing.svg", svg, "image/svg+xml"), textFile("disguised.png", svg, "image/png"), html);
  await write(page, "Look");
  await reached(page, "Delivered");
  assert.deepEqual(await page.locator(".file b").allTextContents(), ["drawing.svg", "disguised.png", '"><img src=x onerror=alert(1)>gnp.html']);
  assert.equal(await page.locator(".message :is(img, iframe, object, embed, script)").count(), 0);
  const address = page.url();
  for (const card of await page.locator(".file").all()) await Promise.all([page.waitForEvent("download"), card.click()]);

  // Another client can claim anything in the body.
  const { id, conv } = await b.upload(`user:${alice}`, Buffer.from(svg), { name: "claimed.png" });
  await b.send(conv, { files: [{ id, name: "claimed.png", type: "image/png", width: 1, height: 1e9 }] }, { files: [id] });
  await page.getByText("Image not available").waitFor();
  assert.ok(defined(await page.locator(".photo").boundingBox()).height < 400);
  await page.locator(".photo").click();
  await page.getByText("This image is not available.").waitFor();
  assert.deepEqual([page.url(), page.context().pages().length, await page.evaluate(() => localStorage.getItem("ran"))], [address, 1, null]);
});
