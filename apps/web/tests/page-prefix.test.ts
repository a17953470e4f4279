/** The client and the page work behind a proxy that serves the cluster under a path prefix. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { openClient } from "chatcells";
import { endpoint } from "../../../sdk/typescript/client/transport.ts";
import { as, message, open, reached, write } from "./browser.ts";
import { address, name, skip, token } from "../../../sdk/typescript/tests/cluster.ts";
import { type Proxy as TestProxy, proxyTo } from "../../../sdk/typescript/tests/proxy.ts";

const PREFIX = "/apps/chat";

async function prefixed(t: TestContext): Promise<TestProxy> {
  const proxy = await proxyTo(await address(), "none", PREFIX);
  t.after(() => proxy.end());
  return proxy;
}

test("a base URL keeps its path, and the URL of an endpoint stays as it is", () => {
  const endpoints = {
    "https://host": "wss://host/v1/ws",
    "ws://host:8080": "ws://host:8080/v1/ws",
    "https://host/socket": "wss://host/socket",
    "https://host/chat/": "wss://host/chat/v1/ws",
    "wss://host/a/b/?key=1": "wss://host/a/b/v1/ws?key=1",
    "https://host/chat/v1/ws": "wss://host/chat/v1/ws",
    "wss://host/socket": "wss://host/socket",
  };
  for (const [given, expected] of Object.entries(endpoints)) assert.equal(endpoint(given), expected);
});

for (const transport of ["websocket", "stream", "poll"] as const) {
  test(`open, send and close delivers under a prefix by ${transport}`, { skip }, async (t) => {
    const alice = name("alice");
    const options = { urls: [`http://${(await prefixed(t)).address}${PREFIX}/`], token: await token(alice), transport };
    const first = await openClient(options);
    await first.send("user:bob", "one");
    await first.close();
    const second = await openClient(options);
    t.after(() => second.close());
    assert.equal((await second.sendAndWait("user:bob", "two")).cseq, 2);
  });
}

test("the page, its manifest and its worker request nothing outside the prefix", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const proxy = await prefixed(t);
  const base = `http://${proxy.address}${PREFIX}/`;
  const page = await open(t, `${PREFIX}/`, { at: proxy.address, isCutOff: true });
  await page.getByLabel("Your name").waitFor();
  await page.goto(`http://${proxy.address}${PREFIX}${as(alice, bob)}`);
  await write(page, "Hello");
  await reached(page, "Sent");
  assert.equal(await page.evaluate(async () => (await navigator.serviceWorker.ready).scope), base);
  const { manifest } = await (await page.context().newCDPSession(page)).send("Page.getAppManifest");
  assert.deepEqual([manifest.startUrl, manifest.scope], [base, base]);
  assert.deepEqual(proxy.asked.filter((path) => !path.startsWith(`${PREFIX}/`)), []);

  proxy.end();
  await page.reload();
  await message(page, "Hello").waitFor();
});
