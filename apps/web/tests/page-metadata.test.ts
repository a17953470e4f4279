/** What the recipient of a photo or a video gets: the same picture, without its position. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { attachmentsOf } from "chatcells/ui";
import type { Page } from "playwright-core";
import { as, open, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { assertNoLocation, media, PHOTOS, VIDEOS } from "./media.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

/** The size and the pixels, after the rotation. Of a video, those of the first frame. */
function decode(page: Page, bytes: Buffer, isVideo: boolean): Promise<string> {
  const draw = async ({ bytes, isVideo }: { bytes: number[]; isVideo: boolean }): Promise<string> => {
    const blob = new Blob([new Uint8Array(bytes)]);
    const video = Object.assign(document.createElement("video"), isVideo && { src: URL.createObjectURL(blob) });
    if (isVideo) await new Promise((resolve, reject) => Object.assign(video, { onerror: reject }).requestVideoFrameCallback(resolve));
    const bitmap = await createImageBitmap(isVideo ? video : blob);
    const canvas = Object.assign(document.createElement("canvas"), { width: bitmap.width, height: bitmap.height });
    canvas.getContext("2d")?.drawImage(bitmap, 0, 0);
    return `${bitmap.width}x${bitmap.height} ${canvas.toDataURL()}`;
  };
  return page.evaluate(draw, { bytes: [...bytes], isVideo });
}

test("photos and videos arrive without their position, with the same pixels and rotation", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await connect(t, bob);
  const page = await open(t, as(alice, bob));
  const names = [...PHOTOS, ...VIDEOS];
  await page.locator("input[type=file]").setInputFiles(names.map((name) => ({ name, mimeType: "", buffer: media(name) })));
  await write(page, "From the trip");
  await until(b, "the message", () => b.messages(`user:${alice}`).length === 1);
  const files = attachmentsOf(b.messages(`user:${alice}`)[0]?.body);
  assert.deepEqual(files.map((file) => file.name), names);
  const viewer = await page.context().newPage();
  for (const { id, name } of files) {
    const bytes = Buffer.from(await (await fetch((await b.download(`user:${alice}`, id)).url)).arrayBuffer());
    assertNoLocation(bytes, name);
    // Chromium cannot decode these.
    if (/heic|tiff/.test(name)) continue;
    const shown = await decode(viewer, bytes, VIDEOS.includes(name));
    assert.equal(shown, await decode(viewer, media(name), VIDEOS.includes(name)), name);
    if (name === "photo.jpg") assert.match(shown, /^32x48 /);
  }
});

test("a damaged photo is not uploaded", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")));
  await page.locator("input[type=file]").setInputFiles({ name: "cut.jpg", mimeType: "image/jpeg", buffer: media("photo.jpg").subarray(0, 1_000) });
  await page.getByText("Could not upload the file. The file is damaged, so its location data cannot be removed").waitFor();
});
