/** The page removes the position from photos and videos. `page-metadata.test.ts` checks that they still look the same. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLocation } from "../../../sdk/typescript/react-dom/metadata/index.ts";
import { assertNoLocation, media, PHOTOS, VIDEOS } from "./media.ts";

async function cleaned(bytes: Buffer): Promise<Buffer> {
  return Buffer.from(await (await withoutLocation(new File([new Uint8Array(bytes)], "misnamed.txt"))).arrayBuffer());
}

function box(type: string, ...content: (Buffer | string | number)[]): Buffer {
  const long = (value: number) => Buffer.from(value.toString(16).padStart(8, "0"), "hex");
  const body = Buffer.concat(content.map((part) => (typeof part === "number" ? long(part) : Buffer.from(part))));
  return Buffer.concat([long(8 + body.length), Buffer.from(type), body]);
}

for (const name of [...PHOTOS, ...VIDEOS]) {
  test(`${name} loses its location, and a second pass changes nothing`, async () => {
    assert.throws(() => assertNoLocation(media(name), name));
    const bytes = await cleaned(media(name));
    assertNoLocation(bytes, name);
    assert.deepEqual(await cleaned(bytes), bytes);
  });
}

test("a motion photo loses the video or the second image that follows it", async () => {
  for (const name of ["photo.jpg", "photo.png", "photo.webp"]) {
    assert.deepEqual(await cleaned(Buffer.concat([media(name), media("photo.jpg"), media("video.mp4")])), await cleaned(media(name)));
  }
  assertNoLocation(await cleaned(Buffer.concat([media("photo.heic"), box("mpvd", media("video.mp4")), Buffer.from("Secretville")])), "HEIC");
});

test("a video loses the samples of its position track, and keeps those of the picture", async () => {
  const track = (handler: string, ...table: Buffer[]) => box("trak", box("mdia", box("hdlr", 0, 0, handler), box("minf", box("stbl", ...table))));
  const picture = track("vide", box("stsz", 0, 5, 1), box("stsc", 0, 1, 1, 1, 1), box("stco", 0, 1, 37));
  const position = track("meta", box("stsz", 0, 0, 3, 6, 7, 11), box("stsc", 0, 2, 1, 2, 1, 2, 1, 1), box("co64", 0, 2, 0, 24, 0, 42));
  const bytes = await cleaned(Buffer.concat([box("ftyp", "qt  ", 0), box("mdat", "48.858", "48.8584", "frame", "Secretville"), box("moov", picture, position)]));
  assert.equal(bytes.toString("latin1", 24, 53), `${"\0".repeat(13)}frame${"\0".repeat(11)}`);
  assert.deepEqual([bytes.includes(picture), bytes.includes("meta")], [true, false]);
});

test("a truncated file is refused or has no location", async () => {
  for (const name of [...PHOTOS, ...VIDEOS]) {
    const bytes = media(name);
    for (let length = 16; length < bytes.length; length += 61) {
      const result = await cleaned(bytes.subarray(0, length)).catch((error: Error) => assert.match(error.message, /damaged/));
      if (result) assertNoLocation(result, `${name} of ${length} bytes`);
    }
  }
});

test("other files stay as they are", async () => {
  const song = Buffer.concat([box("ftyp", "M4A ", 0), box("moov", box("udta", "A title"))]);
  for (const bytes of [Buffer.from("The free text about Secretville"), Buffer.from("x"), song]) assert.deepEqual(await cleaned(bytes), bytes);
});
