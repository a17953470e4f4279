/** The page shows chats only to a signed-in user, and leaves nothing of that user behind after a sign-out, a revocation or a ban. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { BrowserContext, Page } from "playwright-core";
import { as, field, message, type Opening, open, reached, texts, write } from "./browser.ts";
import { address, backend, name, skip, token } from "../../../sdk/typescript/tests/cluster.ts";
import { checkScreen, DESKTOP, PHONE } from "./screens.ts";

interface SignedIn {
  readonly page: Page;
  readonly user: string;
  readonly jwt: string;
  /** The page's address without a token. */
  readonly base: string;
  /** While it is false, the client cannot connect. The page itself still loads. */
  setOnline(isOnline: boolean): Promise<void>;
}

/** A user with a token, a sent message and a draft, on a cluster without the development sign-in. */
async function signedIn(t: TestContext, options: Opening = DESKTOP): Promise<SignedIn> {
  const user = name("hana");
  const jwt = await token(user);
  let isOnline = true;
  const cuts: (() => Promise<void>)[] = [];
  const prepare = async (context: BrowserContext): Promise<void> => {
    // A real 404 would be logged as an error, which fails the test.
    await context.addInitScript(() => {
      const { fetch } = globalThis;
      globalThis.fetch = async (url, init) => (url === "v1/token" ? new Response("", { status: 404 }) : fetch(url, init));
    });
    await context.route(/\/v1\/(sse|poll|cmd)/, (route) => route.abort());
    await context.routeWebSocket(/\/v1\/ws/, (socket) => {
      if (!isOnline) return socket.close();
      const upstream = socket.connectToServer();
      cuts.push(() => upstream.close().then(() => socket.close()));
    });
    await options.prepare?.(context);
  };
  const page = await open(t, `/#token=${jwt}&to=bob`, { ...options, prepare, serviceWorkers: "block", isCutOff: true });
  await write(page, "secret");
  await reached(page, "Sent");
  await field(page).fill("half a thought");
  const setOnline = async (wanted: boolean): Promise<void> => {
    isOnline = wanted;
    if (!wanted) await Promise.all(cuts.splice(0).map((cut) => cut()));
  };
  return { page, user, jwt, base: `http://${await address()}/`, setOnline };
}

async function newTab(page: Page, url: string): Promise<Page> {
  const tab = await page.context().newPage();
  tab.setDefaultTimeout(15_000);
  await tab.goto(url);
  return tab;
}

/** The keys in IndexedDB and Web Storage, except for the cluster's addresses and the list of ended sign-ins. */
function storedKeys(page: Page): Promise<string[]> {
  return page.evaluate(async () => {
    const settled = <T>(request: IDBRequest<T>) => new Promise<T>((resolve) => request.addEventListener("success", () => resolve(request.result)));
    const database = await settled(indexedDB.open("chatcells"));
    const keys = await settled(database.transaction("entries").objectStore("entries").getAllKeys());
    database.close();
    return [...keys.map(String), ...Object.keys(localStorage), ...Object.keys(sessionStorage)].filter((key) => !/^(gateways |withdrawn sign-ins$)/.test(key));
  });
}

async function assertNoChats(page: Page, heading: string): Promise<void> {
  await page.getByRole("heading", { name: heading }).waitFor();
  assert.doesNotMatch(await page.content(), /secret|hana|textarea/);
}

async function askToSignOut(page: Page): Promise<void> {
  await page.getByRole("button", { name: "More", exact: true }).click();
  await page.getByRole("menuitem", { name: "Sign out" }).click();
}

test("a sign-out warns about the unsent messages of all tabs, and removes the user from all of them", { skip }, async (t) => {
  const { page, user, jwt, base, setOnline } = await signedIn(t);
  const [other, closed] = [await newTab(page, `${base}#token=${jwt}&to=bob`), await newTab(page, `${base}#token=${jwt}&to=carol`)];
  await message(other, "secret").waitFor();
  await field(closed).waitFor();
  await setOnline(false);
  for (const tab of [other, closed]) {
    await write(tab, "unsent");
    await reached(tab, "Sending");
  }
  const session = await closed.evaluate(() => Object.entries(sessionStorage));
  await closed.close();
  await askToSignOut(page);
  await page.getByText("2 messages have not been sent").waitFor();
  await checkScreen(page, "sign-out-warning");
  await page.getByRole("button", { name: "Cancel" }).click();
  assert.equal(await field(page).inputValue(), "half a thought");

  await askToSignOut(page);
  await page.getByRole("button", { name: "Discard and sign out" }).click();
  for (const tab of [page, other]) await assertNoChats(tab, "You are signed out");
  for (const tab of [page, other]) assert.deepEqual(await storedKeys(tab), []);
  await checkScreen(page, "signed-out");

  // The browser restores a closed tab with its session storage.
  await setOnline(true);
  const restored = await newTab(page, base);
  await restored.evaluate((entries) => Object.assign(sessionStorage, Object.fromEntries(entries)), session);
  await restored.reload();
  await restored.getByText("This server requires a token").waitFor();
  assert.deepEqual(await storedKeys(restored), []);

  // The browser's history has the link.
  await page.goto(`${base}#token=${jwt}&to=bob`);
  await page.getByText("This server requires a token").waitFor();
  assert.deepEqual(await storedKeys(page), []);
  const withdrawn = await page.evaluate(() => localStorage.getItem("withdrawn sign-ins"));
  assert.match(withdrawn ?? "", /^\d+ [\w-]{16}$/, "it is neither a name nor a token");

  await page.goto(`${base}#token=${await token(user)}&to=bob`);
  await message(page, "secret").waitFor();
  assert.deepEqual([await texts(page), await field(page).inputValue()], [["secret"], ""]);
});

test("a name or a forged token opens no chats, online or offline, and the signed-in user starts offline", { skip }, async (t) => {
  const { page, user, jwt, base, setOnline } = await signedIn(t);
  const forged = `${jwt.slice(0, jwt.lastIndexOf("."))}.${"A".repeat(43)}`;
  await assertNoChats(await newTab(page, `${base}${as(user, "bob").slice(1)}`), "You are not signed in");
  const refused = await newTab(page, `${base}#token=${forged}&to=bob`);
  await assertNoChats(refused, "You are not signed in");
  assert.equal(await refused.getByRole("button", { name: "Sign out" }).count(), 0);

  await setOnline(false);
  await page.context().addInitScript(() => Object.assign(globalThis, { fetch: () => Promise.reject(new TypeError("offline")) }));
  for (const url of [`${base}${as(user, "bob").slice(1)}`, `${base}#token=${forged}&to=bob`]) {
    const tab = await newTab(page, url);
    await tab.getByText("The server is not responding").waitFor();
    await assertNoChats(tab, "Signing in…");
  }
  await page.reload();
  await message(page, "secret").waitFor();
  await page.close();
  await message(await newTab(refused, `${base}#token=${jwt}&to=bob`), "secret").waitFor();
});

test("an expired token hides the chats, and the next sign-in sends what was unsent", { skip }, async (t) => {
  const { page, jwt, base, setOnline } = await signedIn(t, PHONE);
  await setOnline(false);
  await write(page, "unsent");
  await reached(page, "Sending");
  await page.reload();
  await message(page, "unsent").waitFor();
  await page.addInitScript(() => Object.assign(Date, { now: () => 2 ** 42 }));
  await page.reload();
  await assertNoChats(page, "You are not signed in");
  await checkScreen(page, "expired");
  await page.getByRole("button", { name: "Sign out" }).dblclick({ delay: 100 });
  await page.getByText("1 message has not been sent").waitFor();
  await page.getByRole("button", { name: "Cancel" }).click();

  await setOnline(true);
  const next = await newTab(page, `${base}#token=${jwt}&to=bob`);
  await message(next, "unsent").getByText("Sent", { exact: true }).waitFor({ state: "attached" });
});

test("a session that expires while the page is open hides the chats, and leaves its outbox to the next tab", { skip }, async (t) => {
  let expire = (): void => {};
  const prepare = (context: BrowserContext) =>
    context.routeWebSocket(/\/v1\/ws/, (socket) => {
      const upstream = socket.connectToServer();
      const isFirst = context.pages().length === 1;
      socket.onMessage((text) => (isFirst && String(text).includes("unsent") ? undefined : upstream.send(text)));
      expire = () => void socket.close({ code: 4201 });
    });
  const { page, jwt, base } = await signedIn(t, { prepare });
  await write(page, "unsent");
  await reached(page, "Sending");
  await page.evaluate((later) => Object.assign(Date, { now: () => later }), Date.now() + 2 * 86_400_000);
  expire();
  await assertNoChats(page, "You are not signed in");
  const next = await newTab(page, `${base}#token=${jwt}&to=bob`);
  await message(next, "unsent").getByText("Sent", { exact: true }).waitFor({ state: "attached" });
});

for (const [action, heading] of [["revokeTokens", "Your sign-in was revoked"], ["ban", "You are banned from this chat"]] as const) {
  test(`${action} removes the user from the browser, and ends its push subscription`, { skip }, async (t) => {
    const { page, user } = await signedIn(t);
    // A browser subscribes only with a push service of its maker.
    await page.evaluate(() => {
      const mark = (name: string) => () => document.documentElement.classList.add(name);
      const pushManager = { getSubscription: async () => ({ unsubscribe: mark("unsubscribed") }) };
      Object.assign(navigator.serviceWorker, { getRegistration: async () => ({ pushManager }) });
    });
    await (await backend())[action](user);
    await assertNoChats(page, heading);
    await page.locator("html.unsubscribed").waitFor();
    assert.deepEqual(await storedKeys(page), []);
  });
}

test("with the development sign-in, a sign-out survives a reload and leaves other users signed in", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const page = await open(t, as(alice, bob));
  const other = await newTab(page, `http://${await address()}${as(bob, alice)}`);
  await write(page, "secret");
  await field(other).fill("half a thought");
  await message(other, "secret").waitFor();
  await askToSignOut(page);
  await page.getByRole("dialog").getByRole("button", { name: "Sign out" }).click();
  await assertNoChats(page, "You are signed out");
  await page.reload();
  await page.getByLabel("Your name").waitFor();
  assert.deepEqual((await storedKeys(page)).filter((key) => !key.includes(bob) || key.startsWith(alice)), []);
  await other.reload();
  await message(other, "secret").waitFor();
  assert.equal(await field(other).inputValue(), "half a thought");
});
