/** The example of a chat box, on a page of another site whose policy allows little. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { Page, Route } from "playwright-core";
import { openClient } from "../client/index.ts";
import { assertAccessible, open } from "../../../apps/web/tests/browser.ts";
import { address, name, site, skip, token } from "./cluster.ts";
import { until } from "./until.ts";
import { wayTo } from "./way.ts";

/** As the README says how to build it. Tests run from `node_modules/.cache/tests-…`. */
async function widget(): Promise<string> {
  const entry = fileURLToPath(new URL("../../../sdk/typescript/examples/widget/main.ts", import.meta.url));
  const { outputFiles } = await build({ entryPoints: [entry], bundle: true, minify: true, write: false });
  return outputFiles[0]!.text;
}

/** What the site answers, to a visitor who is signed in there as `user`. */
function shopOf(server: string, user: string, partner: string, script: string): (route: Route) => Promise<void> {
  const policy = `default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' http://${server} ws://${server}; require-trusted-types-for 'script'`;
  const page = `<!doctype html><html lang="en"><title>Shop</title><link rel="stylesheet" href="/shop.css"><main><h1>Shop</h1></main>
    <script src="/widget.js" data-server="http://${server}" data-token="/chat-token" data-with="${partner}" async></script></html>`;
  return async (route) => {
    switch (new URL(route.request().url()).pathname) {
      case "/":
        return route.fulfill({ contentType: "text/html", headers: { "content-security-policy": policy }, body: page });
      case "/widget.js":
        return route.fulfill({ contentType: "text/javascript", body: script });
      case "/shop.css":
        // What a page may do to its own buttons must not reach those of the box.
        return route.fulfill({ contentType: "text/css", body: "button, textarea, ol, p { display: none !important } html { font-size: 40px }" });
      case "/chat-token":
        return route.fulfill({ json: { user, token: await token(user) } });
      default:
        return route.fulfill({ status: 404 });
    }
  };
}

function says(page: Page, text: string): Promise<void> {
  return page.getByRole("listitem").getByText(text).waitFor();
}

test("one script brings a chat box to a page of another site", { skip }, async (t) => {
  const [visitor, support] = [name("visitor"), name("support")];
  const server = await address();
  const way = await wayTo(server);
  t.after(() => way.end());
  const staff = await openClient({ token: () => token(support), urls: [`ws://${server}`], transport: "websocket" });
  t.after(() => staff.close());
  const answer = shopOf(way.address, visitor, support, await widget());
  const shop = await open(t, "/", {
    at: site,
    isCutOff: true,
    prepare: (context) => context.route(`http://${site}/**`, answer),
  });

  await shop.getByRole("button", { name: "Chat with us" }).press("Enter");
  await shop.getByRole("textbox", { name: "Message" }).fill("<b>Is this in stock?</b>");
  await shop.keyboard.press("Enter");
  await says(shop, "<b>Is this in stock?</b>");
  await until(staff, "the question", () => staff.messages(`user:${visitor}`)[0]?.body === "<b>Is this in stock?</b>");
  await shop.getByText("online").waitFor();
  await assertAccessible(shop);

  await shop.keyboard.press("Escape");
  await staff.send(`user:${visitor}`, "It is.");
  const opener = shop.getByRole("button", { name: "Chat with us, 1 unread" });
  await opener.waitFor();
  await assertAccessible(shop);
  await opener.and(shop.locator(":focus")).press("Enter");
  await says(shop, "It is.");
  await until(staff, "that it was read", () => staff.messages(`user:${visitor}`).at(-1)?.state === "read");

  way.isClosed = true;
  way.cut();
  await shop.getByText("Connecting.").waitFor();
  await assertAccessible(shop);
  await shop.getByRole("textbox", { name: "Message" }).fill("Thank you");
  await shop.keyboard.press("Enter");
  await says(shop, "Sending");
  way.isClosed = false;
  await until(staff, "what was written meanwhile", () => staff.messages(`user:${visitor}`).length === 3);
  await shop.getByText("Connecting.").waitFor({ state: "detached" });
  assert.equal(await shop.getByRole("listitem").count(), 3);
});
