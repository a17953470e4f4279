/** What each role is offered, what a slip of the finger cannot do, and how a failure is worded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defined, describeFailure, describeUnsent } from "chatcells/ui";
import type { Locator } from "playwright-core";
import { act, as, message, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { groupOf, SIZES } from "./groups.ts";
import { checkScreen, DESKTOP } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

async function offered(opener: Locator): Promise<string[]> {
  const page = opener.page();
  await opener.press("Enter");
  await page.getByRole("menu").waitFor();
  const items = await page.getByRole("menuitem").allTextContents();
  await page.keyboard.press("Escape");
  await page.getByRole("menu").waitFor({ state: "detached" });
  return items;
}

/** A double click whose second click lands on what the first one has opened. */
async function doubleClickOnto(first: Locator, second: Locator): Promise<void> {
  await first.click();
  const { x, y, width, height } = defined(await second.boundingBox());
  const { mouse } = first.page();
  await mouse.move(x + width / 2, y + height / 2);
  await mouse.down({ clickCount: 2 });
  await mouse.up({ clickCount: 2 });
}

for (const size of SIZES) {
  test(`${size} members: only an admin is offered the timer and the deletion of others' messages`, { skip }, async (t) => {
    const [alice, b] = [name("alice"), await connect(t, name("bob"))];
    const conv = await groupOf(b, size, [alice]);
    await b.sendAndWait(conv, "Rude");
    const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
    const privileged = async (): Promise<string[]> => {
      const items = [...(await offered(message(page, "Rude"))), ...(await offered(page.getByRole("button", { name: "Chat options" })))];
      return items.filter((item) => /^(Pin|Edit|Delete for everybody|Disappearing messages)$/.test(item));
    };
    assert.deepEqual(await privileged(), []);
    await b.pin(conv, 1, true);
    await b.changeRole(conv, alice, "admin");
    await page.getByRole("button", { name: "Unpin this message" }).waitFor();
    assert.deepEqual(await privileged(), ["Delete for everybody", "Disappearing messages"]);
    await act(page, "Rude", "Delete for everybody");
    await page.getByRole("button", { name: "Delete", exact: true }).click();
    await until(b, "it is deleted", () => b.messages(conv)[0]?.deleted === true);
  });
}

test("a double click neither unpins nor removes, and a refusal names the limit", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const a = await connect(t, alice);
  const conv = await a.makeGroup("Team", [bob]);
  await Promise.all(Array.from({ length: 51 }, (_, index) => a.sendAndWait(conv, `note ${index + 1}`)));
  await Promise.all(Array.from({ length: 50 }, (_, index) => a.pin(conv, index + 1, true)));
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  const cancel = page.getByRole("button", { name: "Cancel" });
  await page.getByRole("button", { name: "Unpin this message" }).dblclick();
  await cancel.click();
  await doubleClickOnto(page.getByRole("button", { name: "Unpin this message" }), page.getByRole("button", { name: "Unpin", exact: true }));
  await cancel.click();

  await page.getByRole("button", { name: "Members" }).click();
  const remove = page.getByRole("menuitem", { name: "Remove from group" });
  await doubleClickOnto(page.getByRole("button", { name: `Actions for ${bob}` }), remove);
  await doubleClickOnto(remove, page.getByRole("button", { name: "Remove", exact: true }));
  assert.deepEqual([(await a.pins(conv)).length, (await a.members(conv)).length], [50, 2]);
  await page.getByRole("button", { name: "Remove", exact: true }).click();
  await page.getByRole("list", { name: "Members of the group" }).getByText(bob).waitFor({ state: "detached" });
  await page.keyboard.press("Escape");

  await act(page, "note 51", "Pin");
  await page.getByText("Could not pin the message. A chat can have at most 50 pinned messages.").waitFor();
  await checkScreen(page, "limit");
});

test("a failure names the action, the cause and the limit, but not a block", () => {
  const tooLarge = (size: number) => describeUnsent(`size is ${size}, but files.sizeMax is 26214400 bytes`, [{ id: "", name: "trip.mov", size }]);
  assert.equal(tooLarge(30 << 20), "Not sent: The video is 30 MB; the limit is 25 MB.");
  assert.equal(tooLarge(26_214_401), "Not sent: The video is just over 25 MB; the limit is 25 MB.");
  assert.equal(describeFailure("add the reaction", { code: 403, reason: "blocked", message: "any text" }), "Could not add the reaction.");
  assert.equal(describeFailure("create the group", { code: 403, message: "only the application can" }), "Could not create the group. Only the application can.");
});
