/** Who wants to hear nothing of somebody. */
import { test } from "node:test";
import { as, choose, message, open, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";

test("somebody can be blocked before anybody has written", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await open(t, as(alice, bob));
  await choose(a, `Block ${bob}`);
  await a.getByRole("dialog").getByRole("button", { name: "Block" }).click();
  await a.getByText("You have blocked them").waitFor();
  await a.reload();
  await a.getByText("You have blocked them").waitFor();
  const b = await open(t, as(bob, alice));
  await write(b, "Hello?");
  await b.getByText("Not sent", { exact: true }).and(b.locator(".failure span")).waitFor();
  await choose(a, `Unblock ${bob}`);
  await b.getByRole("button", { name: "Try again" }).click();
  await message(a, "Hello?").waitFor();
});

test("who is blocked is told that the message was not sent, and can send it later", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([open(t, as(alice, bob)), open(t, as(bob, alice))]);
  await write(b, "Hello");
  await message(a, "Hello").waitFor();
  await choose(a, `Block ${bob}`);
  await a.getByRole("dialog").getByRole("button", { name: "Block" }).click();
  await a.getByText("You have blocked them").waitFor();
  await write(b, "Hello?");
  await b.getByText("Not sent", { exact: true }).and(b.locator(".failure span")).waitFor();
  await choose(a, `Unblock ${bob}`);
  await a.getByText("You have blocked them").waitFor({ state: "detached" });
  await b.getByRole("button", { name: "Try again" }).click();
  await message(a, "Hello?").waitFor();
});
