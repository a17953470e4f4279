/**
 * The service worker: opens the page without a connection, shows what is pushed while it is closed, and leads from a notification to its
 * conversation. It keeps no messages; the page does that itself.
 */
import { takesNames } from "./identity.ts";
import { hrefOf } from "./place.ts";

// The types of workers and of pages exclude each other; this is what is used of the former.
interface Worker extends EventTarget {
  readonly location: Location;
  readonly registration: ServiceWorkerRegistration;
  readonly clients: { matchAll(options: object): Promise<readonly Tab[]>; openWindow(url: string): Promise<unknown> };
  skipWaiting(): Promise<void>;
}
interface Tab {
  readonly url: string;
  focus(): Promise<unknown>;
  postMessage(data: unknown): void;
}
interface WorkerEvent extends Event {
  waitUntil(work: Promise<unknown>): void;
}
interface FetchEvent extends WorkerEvent {
  readonly request: Request;
  respondWith(answer: Promise<Response>): void;
}
interface PushEvent extends WorkerEvent {
  readonly data: { json(): unknown };
}
interface NotificationEvent extends WorkerEvent {
  readonly notification: Notification;
}

/** What the cluster encrypts for us. */
interface Pushed {
  readonly user: string;
  readonly conversation: string;
  readonly text: { readonly title: string; readonly body: string } | null;
}

const worker = globalThis as unknown as Worker;
const CACHE = "page";
/** The page's address, which can have a path prefix. */
const BASE = new URL(".", worker.location.href);
const FILES = ["", "page.js", "page.css", "icon.svg", "manifest.webmanifest"].map((name) => BASE.pathname + name);

function on<E extends Event>(name: string, listener: (event: E) => void): void {
  worker.addEventListener(name, listener as (event: Event) => void);
}

on<WorkerEvent>("install", (event) => {
  event.waitUntil(caches.open(CACHE).then((cache) => cache.addAll(FILES)));
  void worker.skipWaiting();
});

on<FetchEvent>("fetch", (event) => {
  const { pathname, origin } = new URL(event.request.url);
  if (origin === worker.location.origin && FILES.includes(pathname)) event.respondWith(newest(event.request, pathname));
});

/** From the server while there is one, so that page and server always fit. Without one, a proxy answers with a status of 500 or more. */
async function newest(request: Request, pathname: string): Promise<Response> {
  const cache = await caches.open(CACHE);
  try {
    const answer = await fetch(request);
    if (answer.ok) await cache.put(pathname, answer.clone());
    return (answer.status >= 500 && (await cache.match(pathname))) || answer;
  } catch {
    return (await cache.match(pathname)) ?? Response.error();
  }
}

on<PushEvent>("push", (event) => {
  const pushed = event.data.json() as Pushed;
  const { user, conversation, text } = pushed;
  // Without `renotify`, a notification that replaces one with the same tag is silent.
  const options = { body: text?.body ?? "", icon: "icon.svg", tag: `${user} ${conversation}`, renotify: true, data: pushed };
  event.waitUntil(worker.registration.showNotification(text?.title ?? "New message", options));
});

on<NotificationEvent>("notificationclick", (event) => {
  event.notification.close();
  const { data } = event.notification as { data: string | Pushed };
  event.waitUntil(typeof data === "string" ? open(data) : addressOf(data).then(open));
});

/** Where the page shows this conversation to this user. */
async function addressOf({ user, conversation }: Pushed): Promise<string> {
  const name = (await takesNames()) ? `?user=${encodeURIComponent(user)}` : "";
  return `${BASE.href}${name}${hrefOf(conversation)}`;
}

/** In the window of the same user, if there is one; also in one that was open before this worker was. */
async function open(url: string): Promise<void> {
  const windows = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
  const tab = windows.find((window) => window.url.split("#", 1)[0] === url.split("#", 1)[0]);
  if (tab === undefined) return void (await worker.clients.openWindow(url));
  tab.postMessage({ open: new URL(url).hash });
  await tab.focus();
}
