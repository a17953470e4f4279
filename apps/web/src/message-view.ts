/** One message: its bubble, how far it has got, its reactions and the button for everything that can be done with it. */
import { bodyMentions } from "chatcells";
import type { ClientMessage as Message, MessageState } from "chatcells";
import { attachmentsOf, authorOf, describeUnsent, directWith, isOwn, isReadable, linkPreviewOf, reactionTotals, type Row, summaryOf, textOf } from "chatcells/ui";
import type { Attachments } from "./attachments.ts";
import { h, icon, spoken } from "./dom.ts";
import { avatar, senderName, tint } from "./people.ts";
import { appearance, displayName } from "./profiles.ts";
import { isEmojiOnly, showText } from "./text.ts";
import { exactly, timeOfDay } from "./time.ts";

/** What messages need of the conversation that they stand in. */
export interface Surroundings {
  readonly user: string | undefined;
  /** In a direct conversation everybody knows who writes. */
  readonly isGroup: boolean;
  /** In a thread view, the `cseq` of its first message. Replies do not quote it there. */
  readonly thread: number | undefined;
  readonly attachments: Attachments;
  find(cseq: number | undefined): Message | undefined;
  /** How many replies the link below a message announces. */
  replies(message: Message): number;
  isPinned(message: Message): boolean;
  openThread(cseq: number): void;
  openMenu(message: Message, opener: HTMLElement): void;
  react(message: Message, sign: string, on: boolean): void;
  jumpTo(cseq: number): void;
  retry(message: Message): void;
  discard(message: Message): void;
}

const STATE_NAMES: Record<MessageState, string> = {
  sending: "Sending",
  sent: "Sent",
  delivered: "Delivered",
  read: "Read",
  failed: "Not sent",
};

/** A text that changes whenever the same message looks different. */
export function looksOf(message: Message, quoted: Message | undefined, around: Surroundings): string {
  const users = [authorOf(message), authorOf(quoted), ...bodyMentions(message.body), ...Object.values(message.reactions).flat()];
  return `${appearance(users)} ${around.isGroup} ${around.replies(message)} ${around.isPinned(message)}`;
}

/** Fills `element`, which stays the same for all that happens to the message, so that focus and place are kept. */
export function showMessage(
  element: HTMLLIElement,
  row: Row & { kind: "message" },
  quoted: Message | undefined,
  around: Surroundings,
): void {
  const { message, first, last } = row;
  const mine = isOwn(message, around.user);
  const isOthers = around.isGroup && !mine && !message.system;
  const isNamed = isOthers && first;
  const files = around.attachments.show(message);
  const classes = {
    message: true,
    mine,
    system: message.system,
    first,
    last,
    failed: message.state === "failed",
    mentioned: !mine && bodyMentions(message.body).includes(around.user ?? ""),
    root: message.cseq !== undefined && message.cseq === around.thread,
    found: element.classList.contains("found"),
  };
  element.className = Object.entries(classes).flatMap(([name, isOn]) => (isOn ? [name] : [])).join(" ");
  const bubble = h(
    "div",
    { class: files?.widthPx ? "bubble media" : "bubble" },
    !message.lost && h("span", { class: isNamed ? `sender ${tint(message.from)}` : "spoken", dir: "auto", title: isNamed && message.from }, senderName(message, around.user)),
    message.re !== undefined && message.re !== around.thread && !message.deleted && quote(message.re, quoted, around),
    ...(files?.elements ?? []),
    linkPreview(message),
    text(message, details(message, mine, around.isPinned(message))),
  );
  // A screen reader waits for the final text.
  if (message.streaming) bubble.setAttribute("aria-busy", "true");
  if (files?.widthPx) bubble.style.width = `${files.widthPx}px`;
  element.replaceChildren(
    h("div", { class: "line" }, isOthers && last && avatar(directWith(message.from)), bubble, !message.deleted && menuButton(message, around)),
    ...reactions(message, around),
    ...threadLink(message, around),
    ...(message.state === "failed" ? [failure(message, around)] : []),
  );
}

/** What stands in place of a `deleted` message's text. */
export function describeGone({ lost }: Message): string {
  return lost ? "Message lost on the server" : "Message deleted";
}

/** The details float at the end of the last line, or below it when there is no room. */
function text(message: Message, details: HTMLElement): HTMLElement {
  const { body, deleted, streaming } = message;
  if (deleted) return h("div", { class: "text gone" }, describeGone(message), details);
  const text = textOf(body);
  const kind = !isReadable(body) ? "text data" : text === "" ? "text bare" : isEmojiOnly(text) ? "text emoji" : "text";
  const mentioned = bodyMentions(body).flatMap((user) => [user, displayName(user)]);
  const cursor = streaming && h("span", { class: "cursor", role: "img", "aria-label": "Still being written" });
  return h("div", { class: streaming ? "text" : kind, dir: "auto" }, ...showText(text, mentioned), cursor, details);
}

function linkPreview({ meta }: Message): HTMLElement | undefined {
  const preview = linkPreviewOf(meta);
  if (preview === undefined) return undefined;
  const { url, host, title, description } = preview;
  return h(
    "a",
    { class: "link-preview", href: url, target: "_blank", rel: "noopener noreferrer" },
    h("span", { class: "host", dir: "ltr" }, host),
    title !== "" && h("b", { dir: "auto" }, title),
    description !== "" && h("span", { class: "description", dir: "auto" }, description),
  );
}

function details(message: Message, mine: boolean, isPinned: boolean): HTMLElement {
  return h(
    "span",
    { class: "details" },
    isPinned && h("span", { class: "state", title: "Pinned" }, icon("pin"), spoken("Pinned")),
    message.rev > 0 && !message.deleted && !message.streamed && "edited ",
    message.lost && "about ",
    h("time", { datetime: new Date(message.ts).toISOString(), title: !message.lost && exactly(message.ts) }, timeOfDay(message.ts)),
    mine && !message.deleted && h("span", { class: "state", title: STATE_NAMES[message.state] }, icon(message.state), spoken(STATE_NAMES[message.state])),
  );
}

function threadLink(message: Message, around: Surroundings): HTMLElement[] {
  const replies = around.replies(message);
  if (replies === 0) return [];
  const attributes = { type: "button", class: "replies", tabindex: -1, onclick: () => around.openThread(message.cseq!) };
  return [h("button", attributes, icon("thread"), replies === 1 ? "1 reply" : `${replies} replies`)];
}

/** What a message answers; a click goes there. */
function quote(cseq: number, quoted: Message | undefined, around: Surroundings): HTMLElement {
  const words = quoted === undefined ? "An earlier message" : quoted.deleted ? describeGone(quoted) : summaryOf(quoted.body);
  return h(
    "button",
    { type: "button", class: "quote", tabindex: -1, onclick: () => around.jumpTo(cseq) },
    spoken("Answers"),
    quoted && !quoted.lost && h("b", { dir: "auto" }, senderName(quoted, around.user)),
    h("span", { dir: "auto" }, words),
  );
}

function menuButton(message: Message, around: Surroundings): HTMLElement {
  const button = h(
    "button",
    {
      type: "button",
      class: "message-menu",
      tabindex: -1,
      "aria-label": "Message actions",
      "aria-haspopup": "menu",
      onclick: () => around.openMenu(message, button),
    },
    icon("down"),
  );
  return button;
}

function reactions(message: Message, around: Surroundings): HTMLElement[] {
  const { user } = around;
  const chips = reactionTotals(message).map(({ key: sign, users, count }) => {
    const mine = user !== undefined && users.includes(user);
    const unlisted = count > users.length ? [`${count - users.length} more`] : [];
    const who = [...users.map((name) => (name === user ? "you" : displayName(name))), ...unlisted].join(", ");
    const onclick = (): void => around.react(message, sign, !mine);
    const attributes = { type: "button", class: "chip", tabindex: -1, "aria-pressed": String(mine), title: who, onclick };
    return h("button", attributes, h("span", { dir: "auto" }, sign), count > 1 && ` ${count}`, spoken(`from ${who}`));
  });
  return chips.length > 0 ? [h("div", { class: "reactions" }, ...chips)] : [];
}

function failure(message: Message, around: Surroundings): HTMLElement {
  return h(
    "p",
    { class: "failure" },
    h("span", {}, describeUnsent(message.error, attachmentsOf(message.body))),
    h("button", { type: "button", onclick: () => around.retry(message) }, "Try again"),
    h("button", { type: "button", onclick: () => around.discard(message) }, "Discard"),
  );
}
