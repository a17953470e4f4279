/** What stands where nothing is yet: it says what to do next. */
import { directWith } from "chatcells/ui";
import { h } from "./dom.ts";
import { hrefOf } from "./place.ts";

/** For trying it alone, some other name. */
function partner(user: string | undefined): string {
  return user === "bob" ? "alice" : "bob";
}

/** Opens the page as `other`, in a conversation with `user`. */
function secondWindow(other: string, user: string): HTMLAnchorElement {
  const href = `?user=${encodeURIComponent(other)}${hrefOf(directWith(user))}`;
  return h("a", { class: "button", href, target: "_blank" }, `Open a window as ${other}`);
}

/** In a conversation without messages. */
export function invitation(other: string | undefined, user: string | undefined, isLocal: boolean): Node[] {
  const title = h("h2", {}, "Start the conversation");
  if (other === undefined || other === user || user === undefined || !isLocal) {
    return [title, h("p", {}, "Write the first message below.")];
  }
  return [
    title,
    h("p", {}, "Write the first message below. To see it arrive, open this page in another window under another name."),
    secondWindow(other, user),
  ];
}

function writeToPartner(user: string | undefined): HTMLAnchorElement {
  const other = partner(user);
  return h("a", { class: "button", href: hrefOf(directWith(other)) }, `Write to ${other}`);
}

/** In the list. */
export function noConversations(user: string, isLocal: boolean): HTMLElement {
  return h("div", { class: "none" }, h("p", {}, "No chats yet. Type a name or a user ID above to start one."), isLocal && writeToPartner(user));
}

/** Beside the list, when no conversation is open. */
export function welcome(user: string | undefined, isLocal: boolean): HTMLElement {
  return h(
    "main",
    { class: "conversation welcome", "aria-label": "Welcome" },
    h(
      "div",
      { class: "empty" },
      h("img", { src: "icon.svg", alt: "", width: 56, height: 56 }),
      h("h2", {}, "Pick a chat, or start one"),
      h("p", {}, "Type any name above the list. You can write to users who have not signed in yet."),
      isLocal && writeToPartner(user),
    ),
  );
}
