/**
 * A program written against release 0.1.0, which depends on the exported types being exhaustive.
 *
 * Never adapt it to a later release: if it stops compiling or running, that release breaks its users.
 */
import { type Audience, type Change, type Chat, type Connection, type Conversation, type Member, type Message, type MessageState, type Open, type Options, open, type Refusal, type Store, type Timer } from "chatcells";

function unreachable(value: never): never {
  throw new Error(`unexpected ${JSON.stringify(value)}`);
}

export function describe(change: Change): string {
  switch (change.kind) {
    case "connection":
    case "conversations":
    case "presence":
      return change.kind;
    case "messages":
    case "typing":
      return `${change.kind} ${change.conv}`;
    case "named":
      return `named ${change.from} ${change.to}`;
    case "incoming":
      return `incoming ${change.message.body}`;
    default:
      return unreachable(change);
  }
}

export function isFinal(connection: Connection): boolean {
  switch (connection.state) {
    case "connecting":
    case "live":
    case "waiting":
      return false;
    case "stopped":
      return { replaced: true, token: false, closed: true, protocol: true, store: true }[connection.why];
    default:
      return unreachable(connection);
  }
}

/** Each of these fails to compile if its type gains or loses a member. */
export const EXHAUSTIVE = {
  states: { sending: 0, sent: 0, delivered: 0, read: 0, failed: 0 } satisfies Record<MessageState, 0>,
  audiences: { everybody: 0, contacts: 0, nobody: 0 } satisfies Record<Audience, 0>,
  roles: { owner: 0, admin: 0, member: 0 } satisfies Record<Member["role"], 0>,
  kinds: { direct: 0, group: 0 } satisfies Record<Conversation["kind"], 0>,
  member: { user: 0, role: 0 } satisfies Record<keyof Member, 0>,
  timer: { ms: 0, by: 0, ts: 0 } satisfies Record<keyof Timer, 0>,
  refusal: { code: 0, reason: 0, temporary: 0 } satisfies Record<Exclude<keyof Refusal, keyof Error>, 0>,
  message: { mid: 0, cseq: 0, from: 0, ts: 0, body: 0, rev: 0, deleted: 0, exp: 0, re: 0, reactions: 0, state: 0, error: 0 } satisfies Record<keyof Message, 0>,
  conversation: {
    ...{ id: 0, kind: 0, with: 0, name: 0, members: 0, head: 0, read: 0, unread: 0 },
    ...{ timer: 0, timers: 0, blocked: 0, mutedUntil: 0, archived: 0, last: 0 },
  } satisfies Record<keyof Conversation, number>,
};

export class MapStore implements Store {
  readonly #entries: Map<string, unknown>;

  constructor(entries: Iterable<[string, unknown]> = []) {
    this.#entries = new Map(entries);
  }

  async list(prefix: string): Promise<[string, unknown][]> {
    return [...this.#entries].filter(([key]) => key.startsWith(prefix)).sort(([a], [b]) => (a < b ? -1 : 1));
  }

  async write(changes: readonly [string, unknown][]): Promise<void> {
    for (const [key, value] of changes) {
      if (value === undefined) this.#entries.delete(key);
      else this.#entries.set(key, structuredClone(value));
    }
  }

  close(): void {}
}

const refuse = (): Promise<never> => Promise.reject(new Error("the demo is read-only"));
const ignore = (): undefined => undefined;

const DEMO: Chat = {
  user: "demo",
  connection: { state: "live" },
  pushKey: undefined,
  visibleTo: "nobody",
  conversations: () => [],
  messages: () => [],
  whoTypes: () => [],
  subscribe: () => ignore,
  close: async () => {},
  ...{ conversation: ignore, markRead: ignore, typing: ignore, watch: ignore, presence: ignore },
  ...{ loadOlder: refuse, loadConversations: refuse, send: refuse, discard: refuse, retry: refuse, edit: refuse, delete: refuse, react: refuse },
  ...{ makeGroup: refuse, addMembers: refuse, removeMembers: refuse, leave: refuse, changeRole: refuse, members: refuse, setTimer: refuse },
  ...{ hide: refuse, block: refuse, mute: refuse, setArchived: refuse, registerPush: refuse, showPresence: refuse },
};

export const openDemo: Open & typeof open = async () => DEMO;

/** Opens a chat that appends each change to `log`. Without a user, it opens the demo. */
export async function start(options: Options, log: string[]): Promise<Chat> {
  let chat = await open(options);
  if (options.user === undefined) {
    await chat.close();
    chat = DEMO;
  }
  chat.subscribe((change) => log.push(describe(change)));
  return chat;
}
