/** The calls that change something other than by a new message. Each becomes one command in the outbox. */
import type { Command } from "./calls.ts";
import { encodeBody } from "./encode.ts";
import type { ChatClient, WriteOptions } from "./types.ts";
import { OWN } from "./writes.ts";

type Name = "addMembers" | "removeMembers" | "join" | "leave" | "changeRole" | "rename" | "setTimer" | "edit" | "delete" | "react" | "pin" | "hide" | "clear" | "report" | "mute" | "setArchived" | "markUnread" | "setNotify" | "markAllRead" | "block" | "showPresence";

export type ChangeCalls = Pick<ChatClient, Name>;

/** `to` names the queue. */
export type Enqueue = (to: string, command: Command, options: WriteOptions | undefined) => Promise<void>;

export function changeCalls(enqueue: Enqueue): ChangeCalls {
  const inside: Enqueue = (conv, command, options) => enqueue(conv, { ...command, conv }, options);
  return {
    addMembers: (conv, users, options) => inside(conv, { t: "add", users }, options),
    removeMembers: (conv, users, options) => inside(conv, { t: "remove", users }, options),
    join: (conv, options) => inside(conv, { t: "join" }, options),
    leave: (conv, options) => inside(conv, { t: "leave" }, options),
    changeRole: (conv, user, role, options) => inside(conv, { t: "role", user, role }, options),
    rename: (conv, name, options) => inside(conv, { t: "rename", name }, options),
    setTimer: (conv, ms, options) => inside(conv, { t: "timer", ttl_ms: ms }, options),
    edit: async (conv, cseq, body, options) => inside(conv, { t: "edit", cseq, body: JSON.parse(encodeBody(body)) }, options),
    delete: (conv, cseq, options) => inside(conv, { t: "del", cseq }, options),
    react: (conv, cseq, key, on, options) => inside(conv, { t: "react", cseq, key, on }, options),
    pin: (conv, cseq, on, options) => inside(conv, { t: "pin", cseq, on }, options),
    hide: (conv, cseq, options) => inside(conv, { t: "hide", cseq }, options),
    clear: async (conv, upto, options) => (upto === 0 ? undefined : inside(conv, { t: "clear", upto }, options)),
    report: (conv, cseq, reason, options) => inside(conv, { t: "report", cseq, reason, comment: options?.comment }, options),
    mute: (conv, until, options) => inside(conv, { t: "set", mute_until: until }, options),
    setArchived: (conv, on, options) => inside(conv, { t: "set", archived: on }, options),
    markUnread: (conv, options) => inside(conv, { t: "set", marked: true }, options),
    setNotify: (conv, notify, options) => inside(conv, { t: "set", notify }, options),
    markAllRead: (options) => enqueue(OWN, { t: "read", all: true, tag: options?.tag }, options),
    block: (user, on, options) => enqueue(`user:${user}`, { t: on ? "block" : "unblock", user }, options),
    showPresence: (to, options) => enqueue(OWN, { t: "show", presence: to }, options),
  };
}
