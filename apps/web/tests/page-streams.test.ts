/** The page shows streamed text and link previews. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backend, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { connect } from "../../../sdk/typescript/tests/connect.ts";
import { as, message, open, reached, write } from "./browser.ts";
import { groupOf } from "./groups.ts";
import { checkScreen, DESKTOP, WIDTHS } from "./screens.ts";

for (const [width, opening] of WIDTHS) {
  test(`${width}: a streamed answer grows, also after a reload, and gets a preview that is only text`, { skip }, async (t) => {
    const [alice, bot] = [name("alice"), name("bot")];
    const [page, server] = await Promise.all([open(t, as(alice, bot), opening), backend()]);
    await write(page, "Which bike?");
    await reached(page, "Sent");
    const stream = await server.openStream({ from: bot, to: { user: alice } });
    await stream.write("Take <i>this</i>");
    await message(page, "Take <i>this</i>").getByRole("img", { name: "Still being written" }).waitFor();
    await page.reload();
    await reached(page, "Read");
    await stream.write(" one: https://example.org/bike");
    await message(page, "Take <i>this</i> one:").waitFor();
    await checkScreen(page, "streaming");
    await stream.finish();
    await page.getByRole("img", { name: "Still being written" }).waitFor({ state: "detached" });

    const preview = { url: "https://example.org/bike", title: "<img src=x> City bike", description: "Three gears, as new. ".repeat(30), image: "https://example.org/bike.png" };
    await server.setMeta(stream.sent.conv, stream.sent.cseq, { preview });
    const card = page.getByRole("link", { name: /^example\.org <img src=x> City bike Three gears/ });
    assert.deepEqual([await card.getAttribute("href"), await card.getAttribute("rel"), await card.locator("img").count()], [preview.url, "noopener noreferrer", 0]);
    await checkScreen(page, "preview");
    await server.setMeta(stream.sent.conv, stream.sent.cseq, { preview: { ...preview, url: "javascript:alert(1)" } });
    await page.locator(".link-preview").waitFor({ state: "detached" });
  });
}

test("a large group has them too, and an edit removes the preview", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [b, server] = await Promise.all([connect(t, bob), backend()]);
  const conv = await groupOf(b, 300, [alice]);
  await b.sendAndWait(conv, "Hello");
  const page = await open(t, `${as(alice)}#in=${conv}`, DESKTOP);
  await message(page, "Hello").waitFor();
  const stream = await server.openStream({ from: bob, to: { conv } });
  await stream.write("Word by");
  await message(page, "Word by").getByRole("img", { name: "Still being written" }).waitFor();
  await stream.finish("Word by word");
  await server.setMeta(conv, stream.sent.cseq, { preview: { url: "https://example.org/" } });
  await message(page, "Word by word").getByRole("link", { name: "example.org" }).waitFor();
  await b.edit(conv, stream.sent.cseq, "Changed");
  await message(page, "Changed").waitFor();
  assert.equal(await page.locator(".link-preview, .cursor").count(), 0);
});
