/** What the application's backend controls, on the page: profiles, system messages, refusals, reports and bans. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BrowserContext, Request } from "playwright-core";
import { act, as, assertAccessible, message, open, write } from "./browser.ts";
import { address, backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";

const MARKUP = "<img src=x> <b>Bob</b>";
/** Stands for the page's own origin, which has no TLS here, while a profile needs an https URL. */
const OWN_ORIGIN = "https://own.invalid";
const AVATAR = "/avatars/bob.svg";
const PICTURE = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 4 4"><path d="M0 0h4v4H0z" fill="#c74"/><circle cx="2" cy="2" r="1" fill="#fff"/></svg>';
/** axe would measure the contrast of a dialog that is still fading in. */
const STILL = { reducedMotion: "reduce" } as const;

test("names and avatars replace IDs, stay text, follow a change, and load nothing from other hosts", { skip }, async (t) => {
  const [server, alice, bob] = [await backend(), name("alice"), name("bob")];
  await server.setProfile(alice, { name: "Alice Liddell", avatar: `https://other.invalid${AVATAR}` });
  await server.setProfile(bob, { name: MARKUP, avatar: OWN_ORIGIN + AVATAR });
  const { conv } = await server.createGroup({ name: "Blue bicycle", users: [alice, bob] });
  await server.send({ from: bob, to: { user: alice }, body: "Hello" });
  await server.send({ from: bob, to: { conv }, body: "It is new" });
  await server.send({ from: alice, to: { conv }, body: "Good", re: 1 });
  await server.addReaction(conv, 2, "👍", bob);
  const requests: Request[] = [];
  const origin = `http://${await address()}`;
  const prepare = async (context: BrowserContext) => {
    await context.clock.install();
    await context.route(`**${AVATAR}`, (route) => {
      requests.push(route.request());
      return route.fulfill({ contentType: "image/svg+xml", body: PICTURE });
    });
    await context.routeWebSocket(/\/v1\/ws/, (socket) => {
      socket.connectToServer().onMessage((text) => socket.send(String(text).replace(OWN_ORIGIN, origin)));
    });
  };
  const page = await open(t, `${as(alice)}#in=${conv}`, { ...STILL, prepare, serviceWorkers: "block", isCutOff: true });
  await page.locator(".sender").getByText(MARKUP).waitFor();
  await page.getByRole("link", { name: /Hello/ }).getByText(MARKUP).waitFor();
  await page.getByRole("heading", { name: "Alice Liddell" }).waitFor();
  await page.waitForFunction(() => [...document.images].every((image) => image.naturalWidth > 0) && document.images.length >= 2);
  await page.getByRole("button", { name: "Members" }).click();
  await page.getByRole("dialog").getByText(MARKUP).waitFor();
  assert.doesNotMatch(`${await page.title()} ${await page.locator("body").textContent()}`, new RegExp(`${alice}|${bob}`));
  assert.deepEqual([...new Set(await Promise.all(requests.map((request) => request.headerValue("referer"))))], [null]);
  assert.deepEqual([...new Set(requests.map((request) => request.url()))], [origin + AVATAR]);
  await assertAccessible(page);
  await page.keyboard.press("Escape");

  await server.setProfile(bob, { name: "Robert" });
  await page.clock.fastForward("06:00");
  await page.locator(".sender").getByText("Robert").waitFor();
  await page.getByRole("textbox", { name: "Find or start a chat" }).fill("Robert");
  await page.keyboard.press("Enter");
  await message(page, "Hello").waitFor();
});

test("system messages stand apart, refusals give their reason, a message can be reported, and a ban is explained", { skip }, async (t) => {
  const [server, alice, bob] = [await backend(), name("alice"), name("bob")];
  const { conv } = await server.createGroup({ name: "Blue bicycle", users: [alice, bob] });
  await server.send({ from: alice, to: { conv }, body: "Order 4711 was placed.", system: true });
  await server.send({ from: bob, to: { conv }, body: "Pay me directly" });
  // The shared cluster has no before-send hook.
  const prepare = (context: BrowserContext) =>
    context.routeWebSocket(/\/v1\/ws/, (socket) => {
      const upstream = socket.connectToServer();
      socket.onMessage((text) => {
        const { id, body } = JSON.parse(String(text));
        if (body !== "4111") return upstream.send(text);
        socket.send(JSON.stringify({ t: "err", id, code: 403, name: "rejected", temp: false, msg: "No <b>card</b> numbers" }));
      });
    });
  const page = await open(t, `${as(alice)}#in=${conv}`, { ...STILL, prepare });
  const system = page.locator(".message.system:not(.mine)");
  await system.getByText("System").waitFor({ state: "attached" });
  await system.press("Enter");
  await page.getByRole("menu").waitFor();
  assert.equal(await page.getByRole("menuitem", { name: /^(Edit|Report)$/ }).count(), 0);
  await page.keyboard.press("Escape");

  await act(page, "Pay me directly", "Report");
  await page.getByRole("menuitem", { name: "Abuse or harassment" }).click();
  await page.getByText("Reported.").waitFor();
  assert.equal((await server.listEvents(conv)).events.at(-1)?.type, "dev.chatcells.message.reported");

  await write(page, "4111");
  await page.getByText("Not sent: No <b>card</b> numbers").waitFor();
  await server.setRestrictions(conv, { frozen: true });
  await page.getByText("This chat is frozen").waitFor();

  await server.ban(alice);
  await page.getByText("You are banned from this chat").waitFor();
  await assertAccessible(page);
});
