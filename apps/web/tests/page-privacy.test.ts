/** Who may see when somebody is online, and how all of one's devices know. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, assertAccessible, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

test("who shows themselves to nobody is online for nobody, on every device, until they change their mind", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [phone, other] = [await connect(t, alice), await connect(t, bob)];
  await until(phone, "it is there", () => phone.connection.state === "live");
  assert.equal(phone.visibleTo, "everybody");
  other.watch([alice]);
  await until(other, "that alice is there", () => other.presence(alice)?.online === true);

  const page = await open(t, as(alice));
  const choose = async (audience: string) => {
    await page.getByRole("button", { name: "More", exact: true }).click();
    await page.getByRole("menuitem", { name: "Who sees when I am online" }).click();
    await assertAccessible(page);
    await page.getByRole("menuitemradio", { name: audience }).click();
  };
  await choose("Nobody");
  await until(phone, "what was chosen", () => phone.visibleTo === "nobody");
  await until(other, "that nobody sees alice", () => other.presence(alice)?.online !== true);
  const tablet = await connect(t, alice);
  await until(tablet, "what was chosen before", () => tablet.visibleTo === "nobody");

  await choose("Everybody");
  await until(phone, "what was chosen", () => phone.visibleTo === "everybody");
  await until(other, "that alice is there", () => other.presence(alice)?.online === true);
});
