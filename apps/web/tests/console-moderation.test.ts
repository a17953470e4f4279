/** Reports, bans and searches in the console, against a real cluster. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { assertAccessible } from "./browser.ts";
import { command, find, perform, screenshot, signedIn } from "./console.ts";
import { media } from "./media.ts";

const MARKUP = '<img src=x onerror="document.title=1"> <b>Pay me</b> outside the app';
const PAGE = Buffer.from("<script>document.title = 1</script>");

const send = (user: string, conv: string) => command(user, { t: "send", to: { conv }, mid: randomUUID(), body: "again" });

test("a report keeps its evidence as text and files, and a moderator deletes, silences, bans and resolves", { skip }, async (t) => {
  const [server, alice, mallory] = [await backend(), name("alice"), name("<i>mal/lory?#")];
  const { conv } = await server.createGroup({ name: "Flea market", users: [alice, mallory] });
  const upload = (fileName: string, content: Uint8Array<ArrayBuffer>) => server.uploadFile({ from: mallory, to: { conv }, name: fileName, content });
  const files = [await upload("proof.png", media("photo.png")), await upload("<b>offer.html", PAGE)];
  await server.send({ from: mallory, to: { conv }, body: { text: MARKUP, phone: "555 0100" }, files: files.map(({ file }) => file) });
  assert.equal(await command(alice, { t: "report", conv, cseq: 1, reason: "abuse", comment: "<u>A scam</u>" }), "ok");
  await server.editMessage(conv, 1, "Nothing to see");

  const page = await signedIn(t);
  const report = page.getByRole("article").filter({ hasText: mallory });
  await report.getByText(MARKUP, { exact: true }).waitFor();
  await report.getByText("<u>A scam</u>").waitFor();
  const showsPicture = () => report.getByRole("img", { name: "Reported picture proof.png" }).evaluate((image: HTMLImageElement) => image.decode());
  await showsPicture();
  await screenshot(page, "reports");
  await report.getByText("Whole body").click();
  await report.getByText('"phone": "555 0100"').waitFor();
  assert.equal(await report.locator("b, i, u, script, img:not([src^='blob:'])").count(), 0);
  await assertAccessible(page);
  const [download] = await Promise.all([page.waitForEvent("download"), report.getByRole("button", { name: "Download <b>offer.html" }).click()]);
  assert.deepEqual(await buffer(await download.createReadStream()), PAGE);

  await report.getByRole("button", { name: "Delete message" }).click();
  await page.keyboard.press("Escape");
  assert.equal((await server.getMessage(conv, 1)).body, "Nothing to see");
  await perform(report, "Delete message");
  await report.getByText("Deleted", { exact: true }).waitFor();
  assert.equal((await server.getMessage(conv, 1)).deleted, true);
  await perform(report, "Silence", () => assertAccessible(page).then(() => screenshot(page, "dialog")));
  await report.getByText("Silenced").waitFor();
  assert.deepEqual([await send(mallory, conv), await send(alice, conv)], ["denied", "ok"]);
  await perform(report, "Ban", (dialog) => dialog.getByLabel("Duration").selectOption("7 days"));
  await report.getByText("Banned").waitFor();
  assert.equal(await send(mallory, conv), "banned");
  await perform(report, "Resolve", (dialog) => dialog.getByLabel("Note").fill("<s>Second offence</s>"));
  await report.getByRole("status").and(page.locator(":focus")).getByText("Resolved").waitFor();

  await page.getByRole("link", { name: "Resolved" }).click();
  await report.getByText("<s>Second offence</s>").waitFor();
  await showsPicture();
  assert.equal(await report.getByRole("button", { name: "Resolve" }).count(), 0);
  await page.getByRole("link", { name: "Bans" }).click();
  const ban = page.getByRole("row").filter({ hasText: mallory });
  const days = (Date.parse((await ban.locator("time").getAttribute("datetime")) ?? "") - Date.now()) / 86_400_000;
  assert.equal(Math.round(days), 7);
  await screenshot(page, "bans");
  await perform(ban, "Lift ban");
  await ban.getByText("Ban lifted").waitFor();
  await find(page, "Conversation ID", conv);
  const member = page.getByRole("group", { name: "Members" }).getByRole("row").filter({ hasText: mallory });
  await perform(member, "Lift silence");
  await member.getByText("Silence lifted").waitFor();
  assert.equal(await send(mallory, conv), "ok");
});

test("a conversation is found by key, tag or user, and its history is paged", { skip }, async (t) => {
  const [server, alice, bob, key, tag] = [await backend(), name("alice"), name("bob"), name("order/1?"), name("a&b +c")];
  const { conv } = await server.createGroup({ name: MARKUP, users: [alice, bob], key, tags: [tag], data: { price: 12 } });
  await server.setProfile(alice, { name: "<b>Alice</b>", avatar: "https://other.invalid/alice.png" });
  for (let cseq = 1; cseq <= 52; cseq++) await server.send({ from: bob, to: { conv }, body: `Offer ${cseq}` });
  const page = await signedIn(t, "#cells", { failsWith: [404] });
  await find(page, "Group key", `${key}-absent`);
  await page.getByRole("alert").getByText("Not found").waitFor();
  await find(page, "Group key", key);
  await page.getByRole("heading", { name: MARKUP }).waitFor();
  await screenshot(page, "conversation");
  await page.getByRole("button", { name: "Show more" }).click();
  await page.locator("li:focus").getByText("Offer 2", { exact: true }).waitFor();
  assert.deepEqual(await page.locator(".text").allTextContents(), Array.from({ length: 52 }, (_, index) => `Offer ${52 - index}`));
  await assertAccessible(page);
  await perform(page.getByRole("listitem").last(), "Delete message");
  await page.getByText("Deleted", { exact: true }).waitFor();
  assert.equal((await server.getMessage(conv, 1)).deleted, true);

  await page.getByRole("link", { name: tag }).click();
  await page.getByRole("group", { name: "Conversations" }).getByRole("link", { name: MARKUP }).waitFor();
  assert.equal(await page.getByRole("row").count(), 2);
  await find(page, "User ID", alice);
  await page.getByText("<b>Alice</b>").waitFor();
  assert.equal(await page.locator("img").count(), 0);
  await screenshot(page, "user");
  await page.getByRole("link", { name: MARKUP }).click();
  await page.getByText('"price": 12').waitFor();
});

test("an ID that a browser would resolve as a path causes no request", { skip }, async (t) => {
  const server = await backend();
  const { conv } = await server.createGroup({ name: "Dots", users: [".."] });
  const page = await signedIn(t, `#conversation?id=${conv}`);
  const changes: string[] = [];
  page.on("request", (request) => request.method() !== "GET" && changes.push(request.url()));
  await perform(page.getByRole("group", { name: "Members" }), "Lift silence");
  await page.getByRole("alert").getByText("A browser cannot address the ID “..”").waitFor();
  assert.deepEqual(changes, []);
});
