/** Without a connection the page opens, shows what was there, and keeps what is written. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { as, message, open, reached, texts, write } from "./browser.ts";
import { address, name, skip } from "../../../sdk/typescript/tests/cluster.ts";
import { proxyTo } from "../../../sdk/typescript/tests/proxy.ts";
import { wayTo } from "../../../sdk/typescript/tests/way.ts";

test("what is written offline is sent later, also after a reload", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const way = await wayTo(await address());
  t.after(() => way.end());
  const a = await open(t, as(alice, bob), { at: way.address, isCutOff: true });
  await write(a, "before");
  await reached(a, "Sent");
  // The second time, its worker has the files of the page.
  await a.evaluate(() => navigator.serviceWorker.ready.then(() => undefined));
  await a.reload();

  way.isClosed = true;
  way.cut();
  await a.getByText("Reconnecting since").waitFor();
  await write(a, "in the tunnel");
  await reached(a, "Sending");
  await a.reload();
  await message(a, "before").waitFor();
  await write(a, "still there");
  await reached(a, "Sending");

  way.isClosed = false;
  await reached(a, "Sent");
  await a.getByText("Reconnecting since").waitFor({ state: "detached" });
  const b = await open(t, as(bob, alice));
  await message(b, "still there").waitFor();
  assert.deepEqual(await texts(b), ["before", "in the tunnel", "still there"]);
});

test("behind a proxy that answers 502, a reload shows the cached page", { skip }, async (t) => {
  const proxy = await proxyTo(await address(), "none");
  t.after(() => proxy.end());
  const page = await open(t, as(name("alice"), name("bob")), { at: proxy.address, isCutOff: true, failsWith: [502] });
  await write(page, "before");
  await reached(page, "Sent");
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => undefined));
  proxy.end();
  const failing = createServer((_, response) => response.writeHead(502, { "content-type": "text/html" }).end("<h1>Bad Gateway</h1>"));
  t.after(() => failing.close().closeAllConnections());
  await new Promise<void>((resolve) => failing.listen(Number(proxy.address.split(":")[1]), "127.0.0.1", resolve));
  await page.reload();
  await message(page, "before").waitFor();
  await write(page, "meanwhile");
  await reached(page, "Sending");
});
