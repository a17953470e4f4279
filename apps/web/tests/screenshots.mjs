// Makes the pictures of the documentation from a real cluster: `CHATCTL=… node apps/web/tests/screenshots.mjs`
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { startCluster } from "../../../sdk/typescript/tests/local-cluster.mjs";
import { photo } from "./photo.ts";

const images = join(import.meta.dirname, "../../../docs/images");
const cluster = await startCluster(process.env.CHATCTL, "{ cells: 1, replicas: 1 }");
const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--no-sandbox"] });

const status = JSON.parse(execFileSync(process.env.CHATCTL, ["status", "-o", "json", "--data", cluster.data], { encoding: "utf8" }));
const origin = `http://${status.cells[0].replicas[0].client}`;

async function open(user, place, options) {
  const context = await browser.newContext({ locale: "en-GB", reducedMotion: "reduce", ...options });
  const page = await context.newPage();
  await page.goto(`${origin}/?user=${user}${place}`);
  await page.evaluate((user) => fetch("v1/profile", { method: "POST", body: JSON.stringify({ user, name: user[0].toUpperCase() + user.slice(1) }) }), user);
  return page;
}

const said = (page, text) => page.locator(".message").filter({ hasText: text }).last();

async function say(page, text) {
  await page.getByRole("textbox", { name: /^Message to/ }).fill(text);
  await page.keyboard.press("Enter");
  await said(page, text).waitFor();
}

async function attach(page, file) {
  await page.locator("input[type=file]").setInputFiles(file);
  await page.locator('.upload[data-state="done"]').waitFor();
}

async function act(page, text, item) {
  await said(page, text).hover();
  await said(page, text).getByRole("button", { name: "Message actions" }).click();
  await page.getByRole("menuitem", { name: item, exact: true }).click();
}

async function enter(page, chat) {
  await page.getByRole("link", { name: chat }).first().click();
  await page.locator("main h1").getByText(chat).waitFor();
}

try {
  const mia = await open("mia", "", { viewport: { width: 1200, height: 860 }, colorScheme: "light" });
  const [tom, priya, jonas] = [await open("tom", "#to=mia"), await open("priya", "#to=mia"), await open("jonas", "#to=mia")];
  await say(tom, "Thanks for the lift yesterday!");
  await say(jonas, "Shall we take the early boat on Friday?");
  // The profiles are stored by now.
  await mia.reload();
  await enter(mia, "Tom");
  await say(mia, "Any time");
  await enter(mia, "Jonas");
  await say(mia, "Yes! See you at the pier 🚤");
  await attach(priya, await photo(priya, "sketch.jpg", 600, 400));
  await say(priya, "My sketch for the invitation");

  await mia.getByRole("button", { name: "New group" }).click();
  await mia.getByLabel("Group name").fill("Lake weekend");
  for (const user of ["jonas", "tom"]) {
    await mia.getByLabel("Members", { exact: true }).fill(user);
    await mia.keyboard.press("Enter");
  }
  await mia.getByRole("button", { name: "Create group" }).click();
  await mia.locator("main h1").getByText("Lake weekend").waitFor();
  await say(mia, "The hut is ours from Friday to Sunday 🏕️");
  await act(mia, "The hut is ours", "Pin");
  await mia.getByRole("button", { name: "Members" }).click();
  await mia.getByLabel("Add people").fill("priya");
  await mia.getByRole("button", { name: "Add", exact: true }).click();
  await mia.getByRole("list", { name: "Members of the group" }).getByText("Priya").waitFor();
  await mia.keyboard.press("Escape");
  for (const page of [tom, priya, jonas]) await enter(page, "Lake weekend");
  await attach(jonas, await photo(jonas, "lake.jpg", 1_800, 1_080));
  await say(jonas, "The view from the porch last year");
  for (const page of [mia, tom]) await act(page, "The view", "Heart");
  await attach(mia, { name: "Boat tickets.pdf", mimeType: "application/pdf", buffer: Buffer.alloc(184_000) });
  await say(mia, "The boat leaves at 7:40");
  await act(tom, "The boat leaves", "Thumbs up");
  await priya.getByRole("textbox", { name: /^Message to/ }).pressSequentially("@Mi");
  await priya.getByRole("option").click();
  await priya.keyboard.type("I will bring breakfast for everyone");
  await priya.keyboard.press("Enter");
  await said(mia, "breakfast").waitFor();
  await mia.locator(".photo.loaded").waitFor();
  await mia.getByRole("textbox", { name: /^Message to/ }).focus();
  await mia.mouse.move(0, 0);
  await mia.screenshot({ path: join(images, "chat.png") });

  const phone = await open("mia", new URL(mia.url()).hash, { viewport: { width: 375, height: 740 }, colorScheme: "dark", hasTouch: true, isMobile: true });
  await phone.locator(".photo.loaded").waitFor();
  await jonas.getByRole("textbox", { name: /^Message to/ }).pressSequentially("And");
  await phone.locator("main header").getByText("typing…").waitFor();
  await phone.screenshot({ path: join(images, "chat-phone.png") });
} finally {
  await browser.close();
  await cluster.stop();
}
