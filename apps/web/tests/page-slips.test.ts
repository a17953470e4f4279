/** What a slip of the hand, an unusual picture or a forgotten microphone must not cost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defined } from "chatcells/ui";
import type { BrowserContext, Page } from "playwright-core";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { as, field, message, open, pickPeople, reached, write } from "./browser.ts";
import { checkScreen, DESKTOP, PHONE_390 } from "./screens.ts";

interface Watched {
  readonly tracks: MediaStreamTrack[];
  readonly types: unknown[];
}

/** Lists the microphone's tracks and the requested formats. Chromium on Linux has no AAC encoder, so it only claims to have one. */
function watchMicrophone(context: BrowserContext): Promise<unknown> {
  return context.addInitScript(() => {
    const watched: Watched = { tracks: [], types: [] };
    class Recorder extends MediaRecorder {
      static override isTypeSupported = () => true;
      constructor(stream: MediaStream, { mimeType }: MediaRecorderOptions) {
        super(stream);
        watched.tracks.push(...stream.getTracks());
        watched.types.push(mimeType);
      }
    }
    Object.assign(globalThis, watched, { MediaRecorder: Recorder });
  });
}

function microphoneIs(page: Page, ...states: MediaStreamTrackState[]): Promise<unknown> {
  return page.waitForFunction((states) => (globalThis as unknown as Watched).tracks.map(({ readyState }) => readyState).join() === states, states.join());
}

test("a click on a dialog's padding keeps its form, and a member who could not be added is named", { skip }, async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  await (await connect(t, carol)).block(alice, true);
  const page = await open(t, as(alice), DESKTOP);
  await page.getByRole("button", { name: "New group" }).click();
  await page.mouse.click(5, 5);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await page.getByRole("button", { name: "New group" }).click();
  await page.getByLabel("Group name").fill("Team");
  await pickPeople(page.getByLabel("Members", { exact: true }), bob, carol);
  await page.getByRole("dialog").click({ position: { x: 6, y: 60 } });
  await checkScreen(page, "new-group");
  await page.getByRole("button", { name: "Create group" }).click();
  await page.getByText(`${carol} could not be added to the group.`).waitFor();
});

test("the microphone records AAC, ends when its controls vanish, and is not started by a double tap on Send", { skip }, async (t) => {
  const [alice, b, server] = [name("alice"), await connect(t, name("bob")), await backend()];
  const conv = await b.makeGroup("Team", [alice]);
  await b.sendAndWait(conv, "Question");
  await b.sendAndWait(conv, "Answer", { re: 1 });
  const page = await open(t, `${as(alice)}#in=${conv}`, { ...PHONE_390, permissions: ["microphone"], prepare: watchMicrophone });
  await field(page).fill("Once");
  await page.getByRole("button", { name: "Send", exact: true }).dblclick();
  await reached(page, "Sent");
  assert.deepEqual([await message(page, "Once").count(), await page.getByRole("timer").count()], [1, 0]);
  await field(page).fill("Not yet");
  await message(page, "Once").locator(".bubble").tap();
  await page.getByRole("menuitem", { name: "Edit" }).tap();
  await field(page).fill("Twice");
  await page.getByRole("button", { name: "Send", exact: true }).dblclick();
  await message(page, "Twice").waitFor();
  assert.equal(await field(page).inputValue(), "Not yet");

  const record = async (): Promise<void> => {
    await page.getByRole("button", { name: "Record a voice message" }).tap();
    await page.getByRole("timer").getByText(/0:0[1-9]/).waitFor();
  };
  await record();
  await microphoneIs(page, "live");
  await page.getByRole("button", { name: "1 reply" }).tap();
  await microphoneIs(page, "ended");
  await page.getByRole("button", { name: "Close thread" }).tap();
  await record();
  await server.setRestrictions(conv, { frozen: true });
  await microphoneIs(page, "ended", "ended");
  await server.setRestrictions(conv, {});
  await page.getByRole("button", { name: "Remove Voice message.m4a" }).nth(1).waitFor();
  assert.equal(await page.evaluate(() => (globalThis as unknown as Watched).types[0]), "audio/mp4;codecs=mp4a.40.2");
});

test("a long transparent screenshot stays transparent and readable, even under the name of a JPEG", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")), DESKTOP);
  const png = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 1_000, height: 6_000 });
    const context = Object.assign(canvas.getContext("2d") ?? Object.create(null), { font: "40px serif", fillStyle: "#c33" }) as CanvasRenderingContext2D;
    for (let line = 2; line < 120; line++) context.fillText(`Line ${line}: ${crypto.randomUUID()}`, 20, line * 50);
    return canvas.toDataURL().split(",")[1];
  });
  await page.locator("input[type=file]").setInputFiles({ name: "screen.jpg", mimeType: "image/jpeg", buffer: Buffer.from(defined(png), "base64") });
  await write(page, "All of it");
  await reached(page, "Sent");
  const thumbnail = await page.locator('.photo.loaded img[src*="/v1/files/"]').evaluate((image: HTMLImageElement) => {
    const context = new OffscreenCanvas(1, 1).getContext("2d");
    context?.drawImage(image, 0, 0);
    return { width: image.naturalWidth, alpha: context?.getImageData(0, 0, 1, 1).data[3] };
  });
  assert.deepEqual(thumbnail, { width: 400, alpha: 0 });
  await page.locator(".photo").click();
  assert.equal((await page.getByRole("dialog").getByRole("img").boundingBox())?.width, 1_000);
  await checkScreen(page, "long-screenshot");
});
