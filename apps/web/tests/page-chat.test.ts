/** Two people and a third device, from the first screen on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, field, message, open, reached, texts, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";

test("a name is enough, and a first message arrives and is read", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await open(t, "/");
  await a.getByLabel("Your name").fill(alice);
  await a.getByRole("button", { name: "Start chatting" }).click();
  await a.getByLabel("Find or start a chat").fill(bob);
  await a.getByRole("link", { name: `Write to ${bob}` }).click();
  await write(a, "Hello");
  await reached(a, "Sent");

  const b = await open(t, as(bob));
  await b.getByRole("link", { name: alice }).getByText("1 unread").waitFor();
  assert.match(await b.title(), /^\(1\) /);
  await b.getByRole("link", { name: alice }).click();
  await message(b, "Hello").waitFor();
  await reached(a, "Read");
  await write(b, "Hello yourself");
  await message(a, "Hello yourself").waitFor();
});

test("a reload goes on where it was, and a third device gets all of it", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice))]);
  await write(a, "one");
  await message(b, "one").waitFor();
  await write(b, "two");
  await message(a, "two").waitFor();

  const welcome = new Promise<string>((resolve) => {
    a.on("websocket", (socket) => socket.once("framereceived", ({ payload }) => resolve(String(payload))));
  });
  await a.reload();
  assert.match(await welcome, /"resumed":true/);
  await write(b, "three");
  await message(a, "three").waitFor();

  const phone = await open(t, as(alice, bob));
  await message(phone, "three").waitFor();
  await write(phone, "four");
  for (const page of [a, b, phone]) {
    await message(page, "four").waitFor();
    assert.deepEqual(await texts(page), ["one", "two", "three", "four"]);
  }
  await reached(phone, "Read");
});

test("what people write never becomes markup, and only web addresses become links", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")));
  const text = '<img src=x onerror=alert(1)> javascript:alert(1) (see https://example.org/a_(b)). & "bye"';
  await write(page, text);
  await reached(page, "Sent");
  assert.deepEqual(await texts(page), [text]);
  assert.equal(await page.locator(".message img").count(), 0);
  const links = await page.locator(".message a").evaluateAll((all) => all.map((link) => [link.getAttribute("href"), link.getAttribute("rel")]));
  assert.deepEqual(links, [["https://example.org/a_(b)", "noopener noreferrer"]]);
});

test("Shift+Enter makes a line, and what was begun is there after a reload", { skip }, async (t) => {
  const page = await open(t, as(name("alice"), name("bob")));
  await field(page).pressSequentially("one");
  await page.keyboard.press("Shift+Enter");
  await field(page).pressSequentially("two");
  await page.reload();
  assert.equal(await field(page).inputValue(), "one\ntwo");
  await field(page).press("Enter");
  await reached(page, "Sent");
  assert.deepEqual(await texts(page), ["one\ntwo"]);
});
