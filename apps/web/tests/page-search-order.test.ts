/** The order and the scope of search results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { as, open } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { checkScreen, WIDTHS } from "./screens.ts";

for (const [width, options] of WIDTHS) {
  test(`${width}: results come newest first across chats, and can be limited to one`, { skip }, async (t) => {
    const [alice, b] = [name("alice"), await connect(t, name("bob"))];
    const convs = [await b.makeGroup("Team", [alice]), await b.makeGroup("Club", [alice]), `user:${alice}`];
    // More than one response of the server holds, so the busiest chat alone would fill the first pages.
    await Promise.all(Array.from({ length: 110 }, () => b.send(convs[0] ?? "", "often")));
    await b.flush();
    for (let number = 0; number < 7; number++) await b.sendAndWait(convs[number % 3] ?? "", `often rare ${number}`);
    const page = await open(t, as(alice), options);
    await page.getByText("often rare 6").waitFor();
    const numbers = async () => (await page.locator(".hits .preview").allTextContents()).flatMap((text) => /rare (\d)/.exec(text)?.[1] ?? []).join("");
    for (const [query, status] of Object.entries({ rare: "7 messages found", often: "20 messages found so far" })) {
      await page.getByLabel("Find or start a chat").fill(query);
      await page.getByText(status).waitFor();
      assert.equal(await numbers(), "6543210", query);
    }
    await page.keyboard.press("Escape");
    await page.getByRole("link", { name: "Club" }).click();
    await page.getByRole("button", { name: "Search in this chat" }).click();
    await page.getByLabel("Search messages in this chat").and(page.locator(":focus")).waitFor();
    await page.keyboard.type("rare");
    await page.getByText("2 messages found").waitFor();
    assert.equal(await numbers(), "41");
    await checkScreen(page, "search-in-chat");
    await page.getByRole("button", { name: "Search in all chats" }).click();
    await page.getByText("7 messages found").waitFor();
  });
}
