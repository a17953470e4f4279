/** The screens that replace the chats while the user is not signed in. */
import type { SignOutReason } from "chatcells";
import { h } from "./dom.ts";

/** A sign-in normally takes less. */
const PATIENCE_MS = 2_000;

const HEADINGS: Record<SignOutReason, string> = {
  user: "You are signed out",
  revoked: "Your sign-in was revoked",
  banned: "You are banned from this chat",
};

export function showWaiting(heading?: string): void {
  const status = h("p", { role: "status" });
  show(heading ?? "Signing in…", status);
  if (heading === undefined) setTimeout(() => status.append("The server is not responding. Your chats appear once it has confirmed your sign-in."), PATIENCE_MS);
}

export function showFailure(message: string): void {
  show("Chatcells", h("p", { role: "alert" }, message), retryButton());
}

/** `signOut` removes the chats that remain in the browser. */
export function showLocked(problem: string, signOut: (() => void) | undefined): void {
  const remains = [
    h("p", { class: "hint" }, "Your chats and unsent messages stay in this browser until you sign out."),
    h("button", { type: "button", onclick: signOut }, "Sign out"),
  ];
  show("You are not signed in", h("p", { role: "alert" }, problem), retryButton(), ...(signOut ? remains : []));
}

export function showSignedOut(reason: SignOutReason, discarded: number): void {
  const lost = discarded === 0 ? "" : discarded === 1 ? " 1 unsent message was discarded." : ` ${discarded} unsent messages were discarded.`;
  const again = h("a", { class: "button", href: "./" }, "Sign in again");
  show(HEADINGS[reason], h("p", { role: "alert" }, `Your chats and drafts were removed from this browser.${lost}`), again);
}

function retryButton(): HTMLElement {
  return h("button", { type: "button", onclick: () => location.reload() }, "Try again");
}

function show(heading: string, ...content: Node[]): void {
  document.title = "Chatcells";
  const logo = h("img", { src: "icon.svg", alt: "", width: 56, height: 56 });
  document.body.replaceChildren(h("main", { class: "sign-in" }, logo, h("h1", {}, heading), ...content));
}
