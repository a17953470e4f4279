/** What the cluster pushes to a browser is shown, and leads to its chat. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Page } from "playwright-core";
import type { ChatClient } from "chatcells";
import { stopPushes } from "../src/push.ts";
import { as, message, open, write } from "./browser.ts";
import { name, skip } from "../../../sdk/typescript/tests/cluster.ts";

/** The scope of the page's worker, with the next notification that it shows. */
interface Watched {
  readonly registration: ServiceWorkerRegistration;
  shown: Promise<NotificationOptions & { readonly title: string; readonly renotify?: boolean }>;
}

/** Hands the page's worker what a push service would have brought. */
async function push(page: Page, data: object): Promise<void> {
  const browser = await page.context().newCDPSession(page);
  const registrationId = new Promise<string>((resolve) => {
    browser.on("ServiceWorker.workerRegistrationUpdated", ({ registrations: [first] }) => first && resolve(first.registrationId));
  });
  await browser.send("ServiceWorker.enable");
  const origin = new URL(page.url()).origin;
  await browser.send("ServiceWorker.deliverPushMessage", { origin, registrationId: await registrationId, data: JSON.stringify(data) });
}

test("a pushed message is shown, and a click on it opens its chat", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const b = await open(t, as(bob, alice));
  const sent = new Promise<string>((resolve) => {
    const look = ({ payload }: { payload: string | Buffer }): void => {
      const answer = /"t":"ok".*?"conv":"([^"]+)"/.exec(String(payload));
      if (answer) resolve(answer[1]!);
    };
    b.on("websocket", (socket) => socket.on("framereceived", look));
  });
  await b.reload();
  await write(b, "Hello");
  const conversation = await sent;
  const a = await open(t, as(alice), { permissions: ["notifications"] });
  await a.getByRole("link", { name: bob }).waitFor();
  await a.evaluate(() => navigator.serviceWorker.ready.then(() => undefined));
  const worker = a.context().serviceWorkers()[0]!;
  // Asking the browser which notifications there are, while it is about to show one, can make it forget that one.
  await worker.evaluate(() => {
    const scope = globalThis as unknown as Watched;
    const { registration } = scope;
    const show = registration.showNotification.bind(registration);
    scope.shown = new Promise((resolve, reject) => {
      registration.showNotification = (title, options) => {
        const showing = show(title, options);
        showing.then(() => resolve({ title, ...options }), reject);
        return showing;
      };
    });
  });
  await push(a, { id: "1", user: alice, conversation, unread: 1, text: { title: bob, body: "Hello" } });
  const shown = await worker.evaluate(async () => {
    const { title, body, data, renotify } = await (globalThis as unknown as Watched).shown;
    const notification = { data, close() {} };
    globalThis.dispatchEvent(Object.assign(new Event("notificationclick"), { notification, waitUntil() {} }));
    return [title, body, renotify];
  });
  assert.deepEqual(shown, [bob, "Hello", true]);
  await message(a, "Hello").waitFor();
});

test("a tab that stops pushes first takes the browser's subscription over from any other tab", async () => {
  const subscription = { endpoint: "https://push.example/1" };
  const pushManager = { getSubscription: async () => ({ toJSON: () => subscription }) };
  // A browser subscribes only with a push service of its maker.
  Object.defineProperty(globalThis, "navigator", { value: { serviceWorker: { getRegistration: async () => ({ pushManager }) } } });
  for (const refusal of [undefined, { code: 400 }]) {
    const asked: unknown[] = [];
    const registerPush: ChatClient["registerPush"] = async (what) => {
      asked.push(what);
      if (what && refusal) throw refusal;
    };
    await stopPushes({ pushKey: "key", registerPush } as ChatClient);
    assert.deepEqual(asked, [subscription, undefined]);
  }
});
