/** What a change in the outbox will do to a message or a conversation, and how it is named. */
import { addReaction, hasReacted, removeReaction } from "../client/reactions.ts";
import type { ClientConversation, ClientMessage, NotifyLevel, PendingChange } from "../client/types.ts";
import { textOf } from "./body.ts";
import { placeOf } from "./place.ts";
import { duration } from "./time.ts";
import { english, type Translate } from "./translate.ts";

/** More would make a line too long. */
const NAMED_MAX = 3;

export interface ShownMessage extends ClientMessage {
  /** The changes that it shows although the server has not confirmed them. Absent if there are none. */
  readonly waiting?: readonly PendingChange[];
}

export interface ShownConversation extends ClientConversation {
  /** As in {@link ShownMessage}. */
  readonly waiting?: readonly PendingChange[];
}

interface Fields {
  readonly t: string;
  readonly key: string;
  readonly on: boolean;
  readonly name: string;
  readonly user: string;
  readonly users: readonly string[];
  readonly ttl_ms: number;
  readonly body?: unknown;
  readonly comment?: string;
  readonly mute_until?: number;
  readonly archived?: boolean;
  readonly notify?: NotifyLevel;
}

function fieldsOf({ command }: PendingChange): Fields {
  return command as unknown as Fields;
}

export function changedMessage(message: ClientMessage, confirmed: readonly PendingChange[], waiting: readonly PendingChange[], user: string): ShownMessage {
  let shown = message;
  for (const { t, key, on, body } of [...confirmed, ...waiting].map(fieldsOf)) {
    if (shown.deleted) break;
    if (t === "edit") shown = { ...shown, body, meta: undefined, rev: message.rev + 1 };
    if (t === "del" || t === "hide") shown = { ...shown, body: undefined, meta: undefined, counts: undefined, reactions: {}, deleted: true };
    if (t === "react" && hasReacted(shown, user, key) !== on) shown = { ...shown, reactions: (on ? addReaction : removeReaction)(shown.reactions, user, key) };
  }
  return waiting.length > 0 ? { ...shown, waiting } : shown;
}

export function changedConversation(conversation: ClientConversation, all: readonly PendingChange[], change: (place: string, last: ClientMessage) => ClientMessage): ShownConversation {
  const [place, other] = [placeOf(conversation), conversation.with ?? conversation.other];
  const concerns = ({ conv, command: { t, user } }: PendingChange): boolean => (t.endsWith("block") ? user === other : conv === place && ["set", "timer", "rename"].includes(t));
  const waiting = all.filter(concerns);
  const last = conversation.last && change(place, conversation.last);
  let shown: ShownConversation = last === conversation.last ? conversation : { ...conversation, last };
  for (const { t, name, ttl_ms: ms, mute_until: mutedUntil = shown.mutedUntil, archived = shown.archived, notify = shown.notify } of waiting.map(fieldsOf)) {
    const effect = { set: { mutedUntil, archived, notify }, timer: { timer: { ms } }, rename: { name } }[t] ?? { blocked: t === "block" };
    shown = { ...shown, ...effect, waiting };
  }
  return shown;
}

/** What the user has written for a change, if anything. */
export function textOfChange(change: PendingChange): string | undefined {
  const { t, body, name, comment } = fieldsOf(change);
  return t === "edit" ? textOf(body) : (name ?? comment);
}

/** Completes "Could not …" and "Waiting to …". */
export function actionOf(change: PendingChange, nameOf: (user: string) => string, t: Translate = english): string {
  const { t: kind, on, ttl_ms: ms, users, user, name, mute_until: until, archived } = fieldsOf(change);
  const names = (): string => users.slice(0, NAMED_MAX).map(nameOf).join(", ");
  const actions: Record<string, () => string> = {
    block: () => t("block {name}", { name: nameOf(user) }),
    unblock: () => t("unblock {name}", { name: nameOf(user) }),
    add: () => t("add {names}", { names: names() }),
    remove: () => t("remove {names}", { names: names() }),
    role: () => t("change the role of {name}", { name: nameOf(user) }),
    timer: () => (ms ? t("set the timer to {duration}", { duration: duration(ms, t) }) : t("turn the timer off")),
    mk: () => t("create the group “{name}”", { name }),
    pin: () => (on ? t("pin the message") : t("unpin the message")),
    edit: () => t("edit a message"),
    del: () => t("delete a message"),
    hide: () => t("delete a message for you"),
    react: () => (on ? t("add a reaction") : t("remove a reaction")),
    report: () => t("report a message"),
    clear: () => t("clear the history"),
    show: () => t("change who sees you online"),
    rename: () => t("rename the group"),
    join: () => t("join the room"),
    leave: () => t("leave the group"),
    read: () => t("mark all chats as read"),
    set: () => {
      if (until !== undefined) return until ? t("mute the chat") : t("unmute the chat");
      return archived === undefined ? t("change the chat's settings") : archived ? t("archive the chat") : t("unarchive the chat");
    },
  };
  return actions[kind]?.() ?? t("save a change");
}
