/** What the outbox holds beside the text of messages: changes that wait or have failed, and uploads. */
import type { ChatClient, PendingChange, WriteOptions } from "chatcells";
import { describeFailure, duration, userOf } from "chatcells/ui";
import { h } from "./dom.ts";
import { notice } from "./notice.ts";
import { displayName } from "./profiles.ts";

/** More would cover the conversation. */
const LISTED_MAX = 3;

/** Lists a conversation's changes that cannot be sent at the moment. Until then, the page shows the state without them. */
export class PendingBar {
  readonly element = h("div", { class: "connection", role: "status" });
  readonly #chat: ChatClient;
  readonly #place: string;

  constructor(chat: ChatClient, place: string) {
    this.#chat = chat;
    this.#place = place;
  }

  update(): void {
    const chat = this.#chat;
    const isHeld = chat.connection.state !== "live" || chat.sendDelay(this.#place) || chat.messages(this.#place).at(-1)?.state === "sending";
    const actions = isHeld ? [...new Set(changesOf(chat, this.#place).map(actionOf))] : [];
    const rest = actions.length > LISTED_MAX ? `, and ${actions.length - LISTED_MAX} more` : "";
    const text = actions.length > 0 ? `Waiting to ${actions.slice(0, LISTED_MAX).join(", ")}${rest}` : "";
    // Screen readers announce every replacement.
    if (this.element.textContent !== text) this.element.textContent = text;
  }
}

/** The timer that a message written now will have. */
export function nextTimer(chat: ChatClient, place: string): number | undefined {
  const pending = changesOf(chat, place).filter(({ command }) => command.t === "timer").at(-1);
  return pending ? Number(pending.command["ttl_ms"]) : chat.conversation(place)?.timer?.ms;
}

/** For a form that stays open until its change is made: without a connection, it waits only for the outbox. */
export function formOptions(chat: ChatClient): WriteOptions {
  return { until: chat.connection.state === "live" ? "confirmed" : "queued" };
}

export function reportRefusal(change: PendingChange, error: Error): void {
  notice(describeFailure(actionOf(change), error));
}

export function uploadBar(chat: ChatClient, mid: string): HTMLElement {
  return showProgress(chat, mid, h("progress", { "data-mid": mid, "aria-label": "Uploading files" }));
}

export function updateUploadBars(chat: ChatClient, mid: string): void {
  for (const bar of document.querySelectorAll<HTMLProgressElement>(`progress[data-mid="${mid}"]`)) showProgress(chat, mid, bar);
}

function showProgress(chat: ChatClient, mid: string, bar: HTMLProgressElement): HTMLElement {
  const progress = chat.sendProgress(mid);
  bar.hidden = progress === undefined;
  if (progress) Object.assign(bar, { max: progress.total, value: progress.sent });
  return bar;
}

function changesOf(chat: ChatClient, place: string): PendingChange[] {
  return chat.pendingChanges().filter(({ conv }) => conv === place);
}

/** Completes "Could not …" and "Waiting to …". */
function actionOf({ conv = "", command }: PendingChange): string {
  const { t, on, ttl_ms: ms, users } = command;
  const other = (): string => displayName(userOf(conv) ?? "");
  const names = (): string => (users as string[]).slice(0, LISTED_MAX).map(displayName).join(", ");
  switch (t) {
    case "block":
    case "unblock":
      return `${t} ${other()}`;
    case "add":
    case "remove":
      return `${t} ${names()}`;
    case "timer":
      return ms ? `set the timer to ${duration(Number(ms))}` : "turn the timer off";
    case "mk":
      return `create the group “${command["name"]}”`;
    case "pin":
      return on ? "pin a message" : "unpin a message";
    default:
      return ACTIONS[t] ?? "save a change";
  }
}

const ACTIONS: Readonly<Record<string, string>> = {
  edit: "edit a message",
  del: "delete a message",
  hide: "delete a message for you",
  react: "change a reaction",
  report: "report a message",
  clear: "clear the history",
  set: "change the chat's settings",
  show: "change who sees you online",
  rename: "rename the group",
  role: "change a role",
  join: "join the room",
  leave: "leave the group",
  read: "mark all chats as read",
};
