/** Videos, audio files and voice messages, and files on a phone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defined } from "chatcells/ui";
import type { Locator } from "playwright-core";
import { as, field, message, type Opening, open, reached, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { media } from "./media.ts";
import { checkScreen, DESKTOP, PHONE_390 } from "./screens.ts";

const PLAYING: Opening = { serviceWorkers: "block" };
const SAMPLES_PER_SECOND = 44_100;
/** The server's responses are cut to this, so that the browser cannot fetch a whole file in advance. */
const RANGE_LEN = 200_000;

/** Silence in 8-bit mono. */
function wav(seconds: number): Buffer {
  const file = Buffer.alloc(44 + seconds * SAMPLES_PER_SECOND, 128);
  file.write("RIFF....WAVEfmt \x10\0\0\0\x01\0\x01\0........\x01\0\x08\0data", "latin1");
  file.writeUInt32LE(file.length - 8, 4);
  for (const offset of [24, 28]) file.writeUInt32LE(SAMPLES_PER_SECOND, offset);
  file.writeUInt32LE(file.length - 44, 40);
  return file;
}

/** Seeks, and waits until the playback has passed that point. */
async function playFrom(player: Locator, seconds: number): Promise<void> {
  const [page, element] = [player.page(), await player.elementHandle()];
  await page.waitForFunction((media) => Number.isFinite((media as HTMLMediaElement).duration), element);
  await player.evaluate((media: HTMLMediaElement, seconds) => {
    media.currentTime = seconds;
    media.play().catch(() => undefined);
  }, seconds);
  await page.waitForFunction(([media, seconds]) => (media as HTMLMediaElement).currentTime > seconds + 0.05, [element, seconds] as const);
}

test("a video and an audio file play, and seeking continues after the link has expired", { skip }, async (t) => {
  const [alice, b] = [name("alice"), await connect(t, name("bob"))];
  const page = await open(t, as(alice), { ...DESKTOP, ...PLAYING, failsWith: [403, 404] });
  const [used, expired] = [new Set<string>(), new Set<string>()];
  await page.route("**/v1/files/**", async (route) => {
    const url = route.request().url();
    used.add(url);
    const start = Number(/\d+/.exec(route.request().headers().range ?? "")?.[0] ?? 0);
    if (expired.has(url)) return route.fulfill({ status: 403 });
    const response = await fetch(url, { headers: { range: `bytes=${start}-${start + RANGE_LEN}` } });
    await route.fulfill({ status: response.status, headers: Object.fromEntries(response.headers), body: Buffer.from(await response.arrayBuffer()) });
  });
  const types: string[] = [];
  for (const [name, bytes] of Object.entries({ "trip.mp4": media("video.mp4"), "talk.wav": wav(400), "broken.mp4": Buffer.from("no video") })) {
    const { id, conv, size, type } = await b.upload(`user:${alice}`, bytes, { name });
    types.push(type);
    await b.sendAndWait(conv, { text: `See ${name}`, files: [{ id, name, size, type }] }, { files: [id] });
  }
  assert.deepEqual(types, ["video/mp4", "audio/wav", "application/octet-stream"]);
  await page.getByRole("link", { name: "See broken.mp4" }).click();
  await message(page, "broken.mp4").getByText("This file cannot be played here.").waitFor();
  await message(page, "trip.mp4").scrollIntoViewIfNeeded();
  await playFrom(message(page, "trip.mp4").locator("video"), 0.1);
  const audio = page.locator("audio");
  await playFrom(audio, 1);
  await checkScreen(page, "players");

  for (const url of used) expired.add(url);
  await playFrom(audio, 350);
  assert.ok(used.size > expired.size, "it has a new link");
  await b.react(`user:${alice}`, 2, "👍", true);
  await page.locator(".chip").waitFor();
  assert.equal(await audio.evaluate((media: HTMLMediaElement) => media.paused), false, "a redraw does not interrupt it");
  const element = await audio.elementHandle();
  await b.delete(`user:${alice}`, 2);
  await page.waitForFunction((media) => (media as HTMLMediaElement).paused, element);
});

test("files without an extension are shown by the type that the server detects", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")), PLAYING);
  const files = Object.entries({ clip: "video.mp4", picture: "photo.avif" }).map(([name, file]) => ({ name, mimeType: "application/x-unknown", buffer: Buffer.from(media(file)) }));
  await page.locator("input[type=file]").setInputFiles(files);
  await write(page, "Both");
  await page.locator(".photo.loaded").waitFor();
  await playFrom(page.locator("video"), 0.1);
});

test("a voice message is recorded, discarded or sent, and plays with seeking", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await open(t, as(alice, bob), { ...PHONE_390, ...PLAYING, permissions: ["microphone"] });
  const record = a.getByRole("button", { name: "Record a voice message" });
  await record.tap();
  await a.getByRole("button", { name: "Discard recording" }).tap();
  await record.tap();
  await a.getByRole("timer").getByText(/0:0[2-9]/).waitFor();
  await checkScreen(a, "recording");
  await a.getByRole("button", { name: "Send", exact: true }).tap();
  await reached(a, "Sent");
  assert.equal(await a.locator(".message audio").count(), 1);
  await checkScreen(a, "voice");

  const b = await open(t, as(bob), { ...DESKTOP, ...PLAYING, permissions: [] });
  await b.getByRole("link", { name: "🎤 Voice message" }).click();
  await playFrom(b.locator("audio"), 1);
  await b.getByRole("button", { name: "Record a voice message" }).click();
  await b.getByText("Could not record. Allow this page to use the microphone").waitFor();
});

test("at 390 px, a long file name shortens everywhere, and a long press opens the message menu", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")), PHONE_390);
  const long = `${"Quarterly_report_of_the_sales_department_".repeat(5)}v2.pdf`;
  await page.getByRole("button", { name: "Attach files" }).waitFor();
  await page.locator("input[type=file]").setInputFiles({ name: long, mimeType: "application/pdf", buffer: Buffer.from("report") });
  await field(page).fill("Here it is");
  await checkScreen(page, "long-name-tray");
  await write(page, "Here it is");
  await reached(page, "Sent");
  const end = defined(await page.locator(".file").getByText("_v2.pdf").boundingBox());
  assert.ok(end.x >= 0 && end.x + end.width <= 390, "the extension is visible");

  const touch = await page.context().newCDPSession(page);
  await touch.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: [{ x: end.x, y: end.y }] });
  await page.getByRole("menu").waitFor();
  await touch.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  await checkScreen(page, "long-press");
  await page.getByRole("menuitem", { name: "Download Quarterly_repor…t_v2.pdf" }).waitFor();
  await page.getByRole("menuitem", { name: "Reply", exact: true }).tap();
  await page.getByText("Reply to yourself").waitFor();
});
