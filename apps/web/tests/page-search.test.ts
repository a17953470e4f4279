/** Searching all conversations, and threads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, message, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { actByKeys, activate, arrowTo, checkScreen, tabTo, WIDTHS } from "./screens.ts";
import { until } from "../../../sdk/typescript/tests/until.ts";

for (const [width, options] of WIDTHS) {
  test(`${width}: a search highlights its hits in all conversations, and jumps to one that lies far back`, { skip }, async (t) => {
    const [alice, bob] = [name("alice"), name("bob")];
    const b = await connect(t, bob);
    const group = await b.makeGroup("Team", [alice]);
    await b.send(group, "Before I forget it again: the key to the <b>ＬＡＫＥ</b> hut is under the stone.");
    await Promise.all(Array.from({ length: 320 }, (_, number) => b.send(group, `filler ${number}`)));
    const direct = await b.sendAndWait(`user:${alice}`, { text: "A hut by the lake!", mentions: [alice] });
    await b.flush();
    const page = await open(t, as(alice), options);
    await page.getByRole("link", { name: "Team" }).getByText("filler 319").waitFor();
    const [find, hits] = [page.getByLabel("Find or start a chat"), page.getByRole("list", { name: "Search results" }).getByRole("link")];
    await tabTo(find);
    await page.keyboard.type("lake HUT");
    await page.getByText("2 messages found").waitFor();
    assert.deepEqual(await hits.filter({ hasText: "Team" }).locator("mark").allTextContents(), ["ＬＡＫＥ", "hut"]);
    assert.equal(await hits.locator("b").count(), 0);
    await checkScreen(page, "search");
    await arrowTo(hits.filter({ hasText: "Team" }));
    await message(page, "under the stone").and(page.locator(":focus")).waitFor();

    await page.evaluate(() => history.back());
    await b.delete(group, 1);
    await page.getByText("1 message found").waitFor();
    await find.fill("filler");
    await activate(page.getByRole("button", { name: "Show more results" }));
    await page.getByText("40 messages found so far").waitFor();
    await find.fill("a b c d e f g h i");
    await page.getByText("Search for at most 8 words").waitFor();
    await activate(page.getByRole("button", { name: "More", exact: true }));
    await arrowTo(page.getByRole("menuitem", { name: "Mentions of me" }));
    await arrowTo(hits.filter({ hasText: "A hut by the lake!" }));
    await message(page, "A hut by the lake!").and(page.locator(":focus")).waitFor();
    await until(b, "it is read", () => b.messages(direct.conv)[0]?.state === "read");
  });

  test(`${width}: a thread shows a message with its replies, and takes another one`, { skip }, async (t) => {
    const [alice, bob] = [name("alice"), name("bob")];
    const [a, b] = [await connect(t, alice), await connect(t, bob)];
    const conv = await b.makeGroup("Team", [alice]);
    await b.send(conv, "Who brings what?");
    await b.send(conv, "I bring the canoe", { re: 1 });
    await Promise.all(Array.from({ length: 150 }, (_, number) => b.send(conv, `filler ${number}`)));
    await b.sendAndWait(conv, "And coffee", { re: 1 });
    await until(a, "she has all", () => a.conversation(conv)?.head === 153);
    await a.sendAndWait(conv, "Noted");
    const page = await open(t, `${as(alice)}#in=${conv}`, options);
    await actByKeys(message(page, "And coffee"), "View thread");
    const thread = page.getByRole("region", { name: "Thread" });
    await thread.getByText("2 replies").waitFor();
    await tabTo(thread.getByRole("textbox", { name: "Reply in thread" }));
    await page.keyboard.type("Bread");
    await page.keyboard.press("Enter");
    await until(b, "the reply arrives", () => b.messages(conv).at(-1)?.body === "Bread" && b.messages(conv).at(-1)?.re === 1);
    await b.edit(conv, 2, "I bring two canoes");
    await thread.getByText("I bring two canoes").waitFor();
    const texts = await thread.locator(".text").evaluateAll((all) => all.map((text) => text.firstChild?.textContent));
    assert.deepEqual(texts, ["Who brings what?", "I bring two canoes", "And coffee", "Bread"]);
    await checkScreen(page, "thread");
    await page.keyboard.press("Escape");
    await thread.waitFor({ state: "detached" });
    await message(page, "Bread").getByRole("button", { name: /Answers/ }).click();
    await message(page, "Who brings what?").getByRole("button", { name: "3 replies" }).click();
    await thread.getByText("Bread").waitFor();
  });
}
