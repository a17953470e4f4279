/** The console: signs in, and shows the view that the URL's fragment names. */
import { Api } from "./api.ts";
import { cells } from "./cells.ts";
import { conversation } from "./conversation.ts";
import { h } from "./dom.ts";
import { find } from "./find.ts";
import { reports } from "./reports.ts";
import { signInForm } from "./sign-in.ts";
import { bans, user } from "./users.ts";
import { button, empty, failure, type View } from "./view.ts";
import { webhooks } from "./webhooks.ts";

const PRODUCT = "Chatcells console";
const ICON = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path d="M8 0l7 4v8l-7 4-7-4V4z" fill="#0f6078"/></svg>';

interface Route {
  readonly name: string;
  readonly title: string;
  readonly view: View;
  /** The entry of the menu under which it appears, if it has none of its own. */
  readonly under?: string;
}

const HOME: Route = { name: "reports", title: "Reports", view: reports };
const ROUTES: readonly Route[] = [
  HOME,
  { name: "find", title: "Find", view: find },
  { name: "user", title: "User", view: user, under: "find" },
  { name: "conversation", title: "Conversation", view: conversation, under: "find" },
  { name: "bans", title: "Bans", view: bans },
  { name: "webhooks", title: "Webhooks", view: webhooks },
  { name: "cells", title: "Cells", view: cells },
];

const menu = h("div", { class: "menu" });
const main = h("main", { class: "stack" });
let api: Api | undefined;
let shown = new AbortController();

function signIn(key: string): void {
  const own: Api = new Api(key, () => api === own && signOut("The server no longer accepts the key. Sign in again."));
  api = own;
  void show();
}

function signOut(notice?: string): void {
  api = undefined;
  shown.abort();
  document.title = PRODUCT;
  menu.replaceChildren();
  main.replaceChildren(signInForm(signIn, notice));
  main.querySelector("input")?.focus();
}

async function show(): Promise<void> {
  if (!api) return;
  shown.abort();
  shown = new AbortController();
  const [, name, search] = /^#(\w*)\??(.*)/.exec(location.hash) ?? [];
  const route = ROUTES.find((one) => one.name === name) ?? HOME;
  const heading = h("h1", { tabindex: -1 }, route.title);
  const content = h("div", {}, empty("Loading…"));
  document.title = `${route.title} – ${PRODUCT}`;
  menu.replaceChildren(navigation(route), button("Sign out", () => signOut()));
  main.replaceChildren(h("div", { class: "heading" }, heading, button("Refresh", () => void show())), content);
  heading.focus();
  const children = await route.view({ api, query: new URLSearchParams(search), signal: shown.signal }).catch((error) => [failure(error)]);
  // This has no effect if another view has replaced this one meanwhile.
  content.replaceWith(h("div", { class: "stack" }, ...children));
}

function navigation(current: Route): HTMLElement {
  const link = ({ name, title }: Route) => h("a", { href: `#${name}`, "aria-current": name === (current.under ?? current.name) && "page" }, title);
  return h("nav", { class: "tabs", "aria-label": "Console" }, ...ROUTES.filter(({ under }) => !under).map(link));
}

// Without an icon, the browser asks the API for one.
document.head.append(h("link", { rel: "icon", href: URL.createObjectURL(new Blob([ICON], { type: "image/svg+xml" })) }));
document.body.replaceChildren(h("header", {}, h("strong", {}, PRODUCT), menu), main);
addEventListener("hashchange", () => void show());
// A browser can keep the page's memory for its Back button.
addEventListener("pagehide", () => signOut());
signOut();
