/** Chatting, as a user of the app does it. */
import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { bodyFiles, bodyMentions } from "../../../../sdk/typescript/client/index.ts";
import { act, attach, backend, button, field, hold, inspect, message, name, peer, reached, received, SCREEN, signedIn, tap, until, write } from "./phone.mts";

test("a direct chat has receipts, typing, presence, replies, reactions, edits and deletions", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const { page } = await signedIn(t, alice);
  const conv = `user:${alice}`;
  await tap(page, "New chat");
  await page.getByLabel("Name or user ID").fill(bob);
  await tap(page, `${bob} Use this exact user ID`);
  await write(page, "Lunch?");
  await reached(page, "Lunch?", "Sent");
  const other = await peer(t, bob);
  await other.sendAndWait(conv, "<b>Yes</b> javascript:alert(1) https://example.org/menu.");
  await write(page, "At noon");
  await reached(page, "At noon", "Delivered");
  other.markRead(conv, 3);
  await reached(page, "At noon", "Read");
  await page.getByText("online", { exact: true }).waitFor();
  await page.getByRole("log").getByText("<b>Yes</b> javascript:alert(1)").waitFor();
  assert.deepEqual(await page.getByRole("link").allTextContents(), ["https://example.org/menu"]);

  other.typing(conv);
  await page.getByText(`${bob} is typing…`).last().waitFor();
  await other.sendAndWait(conv, "Where?");
  await until(other, "alice has read it", () => other.messages(conv).at(-1)?.state === "read");
  await hold(message(page, "Where?").getByText("Where?"));
  await inspect(page, "menu");
  await tap(page, "React with 👍");
  await until(other, "the reaction", () => other.messages(conv)[3]?.reactions["👍"]?.[0] === alice);
  await act(page, "Where?", "Reply");
  await write(page, "The usual plaec");
  await reached(page, "The usual plaec", "Delivered");
  await act(page, "The usual plaec", "Edit");
  await field(page).fill("The usual place");
  await tap(page, "Save");
  await until(other, "the edited reply", () => other.messages(conv)[4]?.body === "The usual place");
  assert.equal(other.messages(conv)[4]?.re, 4);

  await tap(page, "1 reply");
  await write(page, "Bring cash");
  await until(other, "the thread's reply", () => other.messages(conv)[5]?.re === 4);
  assert.equal(await page.getByRole("log").getByTestId("message").count(), 3);
  await tap(page, "Back");
  await act(page, "At noon", "Delete", "Delete for everyone");
  await until(other, "the deletion", () => other.messages(conv)[2]?.deleted === true);
  await message(page, "This message was deleted").waitFor();

  await t.test("the composer stays on a screen that the keyboard has shrunk", async () => {
    await page.setViewportSize({ width: SCREEN.width, height: 400 });
    await field(page).fill("one\ntwo\nthree");
    const box = await field(page).boundingBox();
    assert.ok(box && box.y > 200 && box.y + box.height <= 400, JSON.stringify(box));
  });
});

test("a user reports a message, blocks its sender, and sets a timer", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page }, other, server] = await Promise.all([signedIn(t, alice), peer(t, bob), backend()]);
  await other.sendAndWait(`user:${alice}`, "Buy now");
  await tap(page, new RegExp(`^${bob}`));
  await act(page, "Buy now", "Report");
  await page.getByLabel("Comment (optional)").fill("The third today");
  await page.touchscreen.tap(100, 100);
  await inspect(page, "report");
  await tap(page, "Spam");
  await page.getByText("The message was reported.").waitFor();
  assert.match(JSON.stringify((await server.pull("reports", { wait_ms: 10_000 })).events), new RegExp(`spam.*${alice}|${alice}.*spam`));
  assert.equal((await Array.fromAsync(server.iterReports())).find(({ by }) => by === alice)?.comment, "The third today");
  await tap(page, "Chat options", "Block");
  await page.getByText("You have blocked this user.").waitFor();
  const laptop = await peer(t, alice);
  await until(laptop, "the server has the block", () => laptop.blockedUsers().includes(bob));
  await assert.rejects(other.sendAndWait(`user:${alice}`, "Last chance"), { code: 403 });
  await tap(page, "Unblock", "Chat options", "Disappearing messages", "5 seconds");
  await write(page, "Soon gone");
  await reached(page, "Soon gone", "Delivered");
  await message(page, "Soon gone").waitFor({ state: "detached" });
  await page.getByText("You set new messages to disappear after 5 seconds").waitFor();
});

test("the list has counts, mentions, filters, mute and archive, and groups have members", async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  const server = await backend();
  await Promise.all([server.setProfile(bob, { name: "Bob" }), server.setProfile(carol, { name: "Carol" }), server.setProfile(alice, { name: "Alice" })]);
  const [{ page }, other, third] = await Promise.all([signedIn(t, alice), peer(t, bob), peer(t, carol)]);
  await other.sendAndWait(`user:${alice}`, "Did you get home all right?");
  await third.sendAndWait(`user:${alice}`, "The tickets are booked");
  await third.sendAndWait(`user:${alice}`, "We leave on Saturday at 8");
  await button(page, /^Carol .* 2 unread$/).waitFor();
  await page.waitForFunction(() => document.title === "(3) Chatcells");

  await tap(page, "New chat", "New group");
  await page.getByRole("textbox", { name: "Group name" }).fill("Weekend hike");
  await page.getByRole("textbox", { name: "Name or user ID" }).fill("bo");
  await tap(page, /^Bob/);
  await inspect(page, "new-group");
  await tap(page, "Create", "Chat options", "Members", "Add members", /^Carol/, "Add");
  await tap(page, /^Carol/, "Make admin");
  await button(page, /^Carol.*Admin/).waitFor();
  await inspect(page, "members");
  await tap(page, "Back");
  await field(page).fill("Who brings the map? @Ca");
  await tap(page, /^Mention Carol/, "Send");
  await until(third, "the mention", () => third.conversations()[0]?.mentions === 1);
  const { id: group, last } = third.conversations()[0] ?? assert.fail();
  assert.deepEqual(bodyMentions(last?.body), [carol]);
  await third.sendAndWait(group, "I do, and a compass", { re: 1 });
  await other.sendAndWait(group, "The forecast says sun until the evening, so let us take the long trail");
  await third.react(group, 3, "👍", true);
  await write(page, "Good. I will bring lunch for everyone");
  await other.react(group, 3, "👍", true);
  await page.getByRole("checkbox", { name: "👍 2" }).waitFor();
  await inspect(page, "group");
  await tap(page, "Back");

  await other.sendAndWait(group, { text: "@Alice can you drive?", mentions: [alice] });
  await button(page, /^Weekend hike .* Mentions you 1 unread$/).waitFor();
  await hold(button(page, /^Carol/));
  await tap(page, "Mute for 8 hours");
  await button(page, /^Carol Muted .* 2 unread$/).waitFor();
  await page.waitForFunction(() => document.title === "(2) Chatcells");
  await inspect(page, "list");
  await hold(button(page, /^Bob/));
  await tap(page, "Archive");
  await button(page, /^Bob/).waitFor({ state: "detached" });
  await page.getByRole("tab", { name: "Archived 1" }).waitFor();
  await tap(page, /^Carol/, "Back");
  for (const [filter, only] of [["Unread", /^Weekend hike/], ["Archived", /^Bob/], ["Groups", /^Weekend hike/]] as const) {
    await page.getByRole("tab", { name: filter }).tap();
    await button(page, only).waitFor();
    assert.equal(await button(page, /^(Bob|Carol|Weekend)/).count(), 1, filter);
  }

  await tap(page, "Search");
  await page.getByRole("textbox", { name: "Search messages" }).fill("compass");
  await tap(page, /Carol: I do, and a compass/);
  await message(page, "Good. I will bring lunch for everyone").waitFor();
  await tap(page, "Chat options", "Members", /^Bob/, "Remove from the group");
  await until(other, "bob is out", () => other.conversation(group) === undefined);
});

test("photos lose their metadata, and files and voice messages arrive", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  const conv = `user:${alice}`;
  await page.goto(`${site.url}#to=${bob}`);
  const photo = await readFile(new URL("../../../web/tests/media/photo.jpg", import.meta.url));
  await attach(page, "Photos", { name: "view.jpg", mimeType: "image/jpeg", buffer: photo });
  await button(page, "Remove view.jpg").waitFor();
  await attach(page, "File", { name: "notes.txt", mimeType: "text/plain", buffer: Buffer.from("two litres of water") });
  await button(page, "Remove notes.txt").waitFor();
  await write(page, "From the top");
  assert.deepEqual([photo.includes("Exif"), (await received(other, conv, 1)).includes("Exif")], [true, false]);
  assert.equal(String(await received(other, conv, 1, 1)), "two litres of water");
  await button(page, "Photo view.jpg").locator('img[src*="/v1/files/"]').waitFor({ state: "attached" });

  await tap(page, "Record a voice message");
  await page.getByText("0:01").waitFor();
  await tap(page, "Send the recording");
  const hasAac = await page.evaluate(() => MediaRecorder.isTypeSupported("audio/mp4;codecs=mp4a.40.2"));
  assert.ok((await received(other, conv, 2)).includes(hasAac ? "mp4a" : "A_OPUS"));
  await button(page, /Delivered$/).nth(1).waitFor();
  await tap(page, "Play Voice message");
  await page.getByRole("log").getByText(/^0:0[01]$/).waitFor();
  await inspect(page, "files");
  await tap(page, "Photo view.jpg");
  await page.getByRole("dialog").locator("img").waitFor({ state: "attached" });
  await tap(page, "Close");

  const big = join(tmpdir(), `${alice}.bin`);
  await writeFile(big, Buffer.alloc(25 * 1024 * 1024 + 1));
  t.after(() => rm(big));
  await attach(page, "File", big);
  await page.getByText("The file is just over 25 MB; the limit is 25 MB.").waitFor();
});

test("a double tap on Send does not record, the microphone stops with its controls, and a sound that fails is a file", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  const tracks = await page.evaluateHandle(() => {
    const [tracks, { mediaDevices }] = [[] as MediaStreamTrack[], navigator];
    const open = mediaDevices.getUserMedia.bind(mediaDevices);
    mediaDevices.getUserMedia = async (constraints) => {
      const stream = await open(constraints);
      tracks.push(...stream.getTracks());
      return stream;
    };
    return tracks;
  });
  await page.goto(`${site.url}#to=${bob}`);
  await field(page).fill("once");
  await button(page, "Send").click({ clickCount: 2, delay: 60 });
  await reached(page, "once", "Delivered");
  assert.equal(await tracks.evaluate(({ length }) => length), 0);

  await other.sendAndWait(`user:${alice}`, { files: [{ id: new Blob(["not a sound"]), name: "Voice message.weba" }] });
  await tap(page, "Play Voice message");
  await button(page, "Voice message.weba").waitFor();

  await tap(page, "Record a voice message");
  await page.getByText("0:01").waitFor();
  await inspect(page, "recording");
  assert.equal(await tracks.evaluate((tracks) => tracks.at(-1)?.readyState), "live");
  await tap(page, "Back");
  await page.waitForFunction((tracks) => tracks.every(({ readyState }) => readyState === "ended"), tracks);
});

test("a transparent PNG stays transparent, a long screenshot keeps its width, and a long name its extension", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  await page.goto(`${site.url}#to=${bob}`);
  const png = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 1080, height: 8300 });
    canvas.getContext("2d")?.fillRect(100, 100, 880, 8100);
    return canvas.toDataURL().split(",")[1] ?? "";
  });
  await attach(page, "Photos", { name: "long.png", mimeType: "image/png", buffer: Buffer.from(png, "base64") });
  await button(page, "Remove long.png").waitFor();
  await attach(page, "File", { name: `${"é".repeat(300)}.pdf`, mimeType: "application/pdf", buffer: Buffer.from("%PDF") });
  await button(page, /^Remove é.*\.pdf$/).waitFor();
  await tap(page, "Send");
  const decoded = await page.evaluate(async (bytes) => {
    const image = await createImageBitmap(new Blob([new Uint8Array(bytes)]));
    const context = new OffscreenCanvas(1, 1).getContext("2d");
    context?.drawImage(image, 0, 0);
    return { width: image.width, alpha: context?.getImageData(0, 0, 1, 1).data[3] };
  }, [...(await received(other, `user:${alice}`, 1))]);
  assert.deepEqual(decoded, { width: 1080, alpha: 0 });
  const file = bodyFiles(other.messages(`user:${alice}`)[0]?.body)[1] ?? assert.fail();
  for (const name of [file.name, (await other.download(`user:${alice}`, file.id)).name]) assert.match(name, /^é.*\.pdf$/);
  await tap(page, "Photo long.png");
  assert.equal((await page.getByRole("dialog").locator("img").boundingBox())?.width, SCREEN.width);
});
