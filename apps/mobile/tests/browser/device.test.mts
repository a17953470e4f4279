/** Signing in and out, restarts, outages, and a long conversation. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { tokenKey } from "../../../../sdk/typescript/tests/cluster.ts";
import { signToken } from "../../../../sdk/typescript/server/index.ts";
import { attach, backend, button, cells, field, inspect, message, name, newPhone, peer, reached, received, reconnect, signedIn, signIn, storedText, tap, token, until, untilStored, write } from "./phone.mts";

test("a link signs in only after a confirmation, and a sign-out leaves nothing", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other, jwt] = await Promise.all([newPhone(t), peer(t, bob), token(alice)]);
  await (await backend()).setProfile(bob, { name: "Private Name" });
  await other.sendAndWait(`user:${alice}`, "private words");
  await page.goto(`${site.url}#server=${site.url}&token=${jwt}`);
  await page.getByText(site.url).waitFor();
  await inspect(page, "link");
  assert.deepEqual([site.requests, page.url()], [0, site.url]);
  await tap(page, "Sign in", /^Private Name/);

  await page.goto(`${site.url}#server=${site.url}&token=${await token(bob)}`);
  await tap(page, "Sign in");
  await page.getByText(`You are signed in as ${alice}. Sign out first.`).waitFor();
  await tap(page, "Cancel");

  site.setOffline(true);
  await write(page, "private unsent");
  await field(page).fill("private draft");
  await tap(page, "Back", "Account", "Sign out");
  await page.getByText("1 unsent message will be lost").waitFor();
  const secrets = [jwt, alice, "private words", "private unsent", "private draft", "Private Name"];
  const before = await storedText(page);
  assert.deepEqual(secrets.filter((secret) => !before.includes(secret)), []);
  await tap(page, "Sign out");
  await page.getByLabel("Token").waitFor();
  const after = await storedText(page);
  assert.deepEqual(secrets.filter((secret) => after.includes(secret)), []);
  site.setOffline(false);
  await page.goto(`${site.url}#server=${site.url}&token=${jwt}`);
  await page.getByText("Sign in to this server?").waitFor();
  await tap(page, "Sign in");
  await page.getByText("This link has been used.").waitFor();
});

test("the sign-in explains bad input, takes a name, and ends with a revocation", async (t) => {
  const alice = name("alice");
  const { page } = await newPhone(t);
  await page.getByLabel("Token").waitFor();
  await inspect(page, "sign-in");
  for (const [text, failure] of [["hello", "This is not a token"], [`${(await token(alice)).slice(0, -8)}AAAAAAAA`, "The server did not accept this sign-in."]] as const) {
    await page.getByLabel("Token").fill(text);
    await tap(page, "Sign in");
    await page.getByRole("alert").getByText(failure).waitFor();
  }
  assert.equal((await storedText(page)).includes(alice), false);
  await tap(page, "Use the development sign-in");
  await page.getByLabel("Your name").fill(alice);
  await tap(page, "Sign in");
  await page.getByText("No chats here yet.").waitFor();
  await (await backend()).revokeTokens(alice);
  await page.getByText("You were signed out.").waitFor();
});

test("the app starts, reads and writes offline, and nothing is lost or repeated across restarts", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  await (await backend()).setProfile(bob, { name: "Bob" });
  const { page, site } = await newPhone(t);
  const other = await peer(t, bob);
  const conv = `user:${alice}`;
  await other.sendAndWait(conv, "before");
  await signIn(page, await token(alice));
  await tap(page, /^Bob/);

  site.setOffline(true);
  await write(page, "offline 1");
  await attach(page, "File", { name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("kept") });
  await button(page, "Remove a.txt").waitFor();
  await field(page).fill("offline 2");
  await tap(page, "Send");
  await field(page).fill("half a thought");
  await other.sendAndWait(conv, "meanwhile");
  await untilStored(page, "half a thought");
  await page.reload();
  await tap(page, /^Bob/);
  await message(page, "before").waitFor();
  await page.getByRole("heading", { name: "Bob", exact: true }).waitFor();
  await reached(page, "offline 2", "Sending");
  assert.equal(await field(page).inputValue(), "half a thought");
  await page.getByText("Offline.").last().waitFor();
  await inspect(page, "offline");

  await reconnect({ page, site });
  await reached(page, "offline 2", "Delivered");
  // `chatctl up` starts them again.
  for (const { pid } of (await cells()).flatMap(({ replicas }) => replicas)) process.kill(pid, "SIGKILL");
  await write(page, "during the restart");
  await until(other, "all have arrived", () => other.messages(conv).length === 5);
  const texts = other.messages(conv).map(({ body }) => (body as { text?: string }).text ?? body);
  assert.deepEqual(texts, ["before", "meanwhile", "offline 1", "offline 2", "during the restart"]);
  await message(page, "meanwhile").waitFor();
});

test("files that were queued for two people reach the right ones after a restart", async (t) => {
  const [alice, bob, carol] = [name("alice"), name("bob"), name("carol")];
  const [{ page, site }, ...others] = await Promise.all([signedIn(t, alice), peer(t, bob), peer(t, carol)]);
  const contents = [bob, carol].map((user) => Buffer.concat([Buffer.from(`only for ${user}`), randomBytes(5000)]).subarray(0, 5000));
  site.setOffline(true);
  for (const [at, user] of [bob, carol].entries()) {
    await page.goto(`${site.url}#to=${user}`);
    await page.getByRole("heading", { name: user }).waitFor();
    await attach(page, "File", { name: "a.bin", mimeType: "application/octet-stream", buffer: contents[at] ?? assert.fail() });
    await button(page, "Remove a.bin").waitFor();
    await write(page, `for ${user}`);
    await reached(page, `for ${user}`, "Sending");
  }
  await field(page).fill("a later draft");
  await untilStored(page, "a later draft");
  await page.reload();
  await button(page, "New chat").waitFor();
  await reconnect({ page, site });
  assert.deepEqual(await Promise.all(others.map((other) => received(other, `user:${alice}`, 1))), contents);
});

test("a new token for an expired one keeps the outbox", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other] = await Promise.all([signedIn(t, alice), peer(t, bob)]);
  await page.goto(`${site.url}#to=${bob}`);
  site.setOffline(true);
  await write(page, "kept");
  await field(page).fill("a later draft");
  await untilStored(page, "a later draft");
  const [key, yesterday] = [await tokenKey(), Date.now() - 86_400_000];
  t.mock.method(Date, "now").mock.mockImplementationOnce(() => yesterday);
  const expired = signToken(key, alice);
  await page.evaluate((token) => localStorage.setItem("chatcells/account", JSON.stringify({ ...JSON.parse(localStorage.getItem("chatcells/account") ?? ""), token })), expired);
  site.setOffline(false);
  await page.reload();
  await page.getByText("Your sign-in has expired.").waitFor();
  await inspect(page, "expired");
  await tap(page, "Sign out and delete the messages");
  await page.getByText("1 unsent message will be lost").waitFor();
  await tap(page, "Cancel");
  await signIn(page, await token(alice));
  await until(other, "it has arrived", () => other.conversations()[0]?.last?.body === "kept");
});

/** `MESSAGES=10000` is the measurement of the manual. The list is the same at any length, so the test is shorter. */
const MESSAGES = Number(process.env.MESSAGES ?? 1000);
/** The limit of the message window. */
const MOUNTED_MAX = 120;

test("scrolling reaches the first of many messages, with only a few screens mounted", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const other = await peer(t, bob);
  for (let from = 1; from <= MESSAGES; from += 500) {
    await Promise.all(Array.from({ length: 500 }, (_, at) => other.send(`user:${alice}`, `No. ${from + at}.${" word".repeat(((from + at) * 7) % 23)}`)));
    await other.flush({ timeoutMs: 120_000 });
  }
  const { page } = await signedIn(t, alice);
  await tap(page, new RegExp(`^${bob}`));
  await page.getByRole("log").getByText("No. 1.").waitFor();
  await tap(page, "Go to the latest message");
  await page.getByRole("log").getByText(`No. ${MESSAGES}.`).waitFor();
  const { mounted, frames } = await page.getByRole("log").evaluate(async (list) => {
    const frames: number[] = [];
    let mounted = 0;
    for (let before = performance.now(); !list.textContent.includes("No. 1."); ) {
      list.scrollTop -= 150;
      const now = await new Promise<number>(requestAnimationFrame);
      frames.push(now - before);
      before = now;
      mounted = Math.max(mounted, list.querySelectorAll('[data-testid="message"]').length);
    }
    return { mounted, frames: frames.sort((a, b) => a - b) };
  });
  t.diagnostic(`${frames.length} frames: median ${frames[frames.length >> 1]?.toFixed(0)} ms, p95 ${frames[Math.floor(frames.length * 0.95)]?.toFixed(0)} ms; at most ${mounted} messages mounted`);
  assert.ok(mounted <= MOUNTED_MAX, `${mounted} messages were mounted`);
  await tap(page, "Go to the latest message");
  await button(page, "Go to the latest message").waitFor({ state: "detached" });
});
