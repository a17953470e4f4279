/** The app shows what a backend sets up: chats with a key, streamed text, link previews and rules. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backend, button, field, inspect, message, name, peer, reached, signedIn, tap, until, write } from "./phone.mts";

test("a chat with a key has its topic, a streamed answer and a link preview", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, server] = await Promise.all([signedIn(t, alice), backend()]);
  const { conv } = await server.openDirect(alice, bob, { key: "bike", data: { title: "City bike" } });
  await server.send({ from: bob, to: { user: alice }, body: "Hello" });
  await page.goto(`${site.url}#in=${conv}`);
  await write(page, "Is it for sale?");
  await page.getByRole("heading", { name: `${bob} · City bike` }).waitFor();
  await tap(page, "Back");
  await server.send({ from: bob, to: { conv }, body: "It is still for sale" });
  await button(page, new RegExp(`^${bob} · City bike`)).waitFor();
  await inspect(page, "keyed-list");
  await tap(page, new RegExp(`^${bob} · City bike`));
  await write(page, "Tell me more");
  await reached(page, "Tell me more", "Sent");

  const stream = await server.openStream({ from: bob, to: { conv } });
  await stream.write("It has <b>three</b>");
  await message(page, "It has <b>three</b>").getByRole("progressbar").waitFor();
  await inspect(page, "streaming");
  await stream.write(" gears");
  await message(page, "It has <b>three</b> gears").waitFor();
  await stream.finish();
  await page.getByRole("log").getByTestId("message").getByRole("progressbar").waitFor({ state: "detached" });
  const preview = { url: "https://example.org/bike", title: "City bike, as new", description: "Three gears, new tyres, and a basket." };
  await server.setMeta(conv, stream.sent.cseq, { preview });
  await page.getByRole("link", { name: /^example\.org City bike, as new Three gears/ }).waitFor();
  await inspect(page, "preview");
  await server.setMeta(conv, stream.sent.cseq, { preview: { ...preview, url: "http://example.org/bike" } });
  await page.getByRole("link").waitFor({ state: "detached" });

  await tap(page, "Chat options", "Block");
  await tap(page, "Unblock");
  await field(page).waitFor();
});

test("the composer and the member list follow the rules", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page }, other, server] = await Promise.all([signedIn(t, alice), peer(t, bob), backend()]);
  const { conv } = await server.createGroup({ name: "News", owner: bob, users: [alice], rules: { send: "admin", members: "admin", leave: false } });
  await other.sendAndWait(conv, "We open on Monday");
  await tap(page, /^News/);
  await page.getByText("Only admins can send messages here.").waitFor();
  await tap(page, /^Message actions/);
  await button(page, "React with 👍").waitFor();
  assert.equal(await button(page, "Reply").count(), 0);
  await tap(page, "React with 👍");
  await until(other, "the reaction", () => other.messages(conv)[0]?.reactions["👍"]?.[0] === alice);
  await tap(page, "Chat options", "Members");
  await page.getByText("Only admins can see who is in this group.").waitFor();
  assert.equal(await button(page, /^(Leave the group|Add members)$/).count(), 0);

  await server.updateConversation(conv, { rules: { send: "member", members: "member", leave: true, add: "member", slow_ms: 600_000 } });
  for (const label of ["Leave the group", "Add members", new RegExp(`^${bob}.*Owner`)]) await button(page, label).waitFor();
  await tap(page, "Back");
  await page.getByText("Slow mode: one message every 10 minutes.").waitFor();
  await write(page, "First");
  await write(page, "Second");
  await page.getByText("Slow mode is on.").waitFor();
  await reached(page, "Second", "Sending");
  await inspect(page, "slow-mode");
  await server.updateConversation(conv, { rules: { slow_ms: 0 } });
  await reached(page, "Second", "Sent");
});

test("a link to a room shows it live, and the user joins it to write", async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [{ page, site }, other, server] = await Promise.all([signedIn(t, alice), peer(t, bob), backend()]);
  const { conv: closed } = await server.createGroup({ name: "Staff", owner: bob, users: [] });
  await page.goto(`${site.url}#in=${closed}`);
  await page.getByText("This chat is not available.").waitFor();
  const { conv } = await server.createGroup({ name: "Match day", owner: bob, users: [], rules: { join: "open", history: "all" } });
  await other.sendAndWait(conv, "Kick-off");
  await page.goto(`${site.url}#in=${conv}`);
  await message(page, "Kick-off").waitFor();
  await other.sendAndWait(conv, "Goal");
  await message(page, "Goal").waitFor();
  await page.getByText("You are viewing Match day.").waitFor();
  await inspect(page, "room");
  await tap(page, "Join");
  await write(page, "What a shot");
  await until(other, "alice has written", () => other.messages(conv).at(-1)?.body === "What a shot");
});
