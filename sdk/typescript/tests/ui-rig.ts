/** The models of `chatcells/ui` on a whole client, against a small server in memory. It can lose its connection, and restart. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { WireMessage } from "../client/frames.ts";
import { type ChatClient, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { type ChatModels, defined, type Model, memoryStorage, modelsOf } from "../ui/index.ts";
import type { Frame } from "./bench.ts";
import { ScriptedServer } from "./scripted.ts";

const TIME_MAX_MS = 10_000;
/** Two of them share a name. */
export const NAMES: Readonly<Record<string, string>> = { m1: "Mia", m2: "Mia", ann: "Ann", lee: "Ann Lee" };

export class Rig {
  readonly server = new ScriptedServer(["search", "profiles", "files", "views"]);
  /** The messages of each group. */
  readonly groups = new Map<string, WireMessage[]>([["a", []], ["b", []]]);
  readonly read = new Map<string, number>();
  /** Returns a response in the place of the usual one. */
  override: (command: Frame) => object | undefined = () => undefined;
  chat!: ChatClient;
  models!: ChatModels;
  readonly #store = memoryStore();
  readonly #storage = memoryStorage();
  readonly #stops: (() => void)[] = [];
  #events = 10;
  #isOnline = true;
  #socket: { onopen: (() => void) | null; onclose(event: { code: number }): void } | undefined;
  #open: (() => void) | undefined;

  constructor(t: TestContext) {
    this.server.respond = (command) => this.override(command) ?? this.#answer(command);
    t.after(() => this.stop());
  }

  /** A restart finds the client's store and the models' storage, and nothing else. */
  async start(): Promise<this> {
    await this.stop();
    const rig = this;
    const webSocket = class extends this.server.webSocket {
      constructor(url: string) {
        super(url);
        rig.#socket = this as never;
        // Offline, it opens only when the outage ends.
        const intercept = (open: () => void): void => {
          rig.#open = rig.#isOnline ? undefined : open;
          if (rig.#isOnline) queueMicrotask(open);
        };
        Object.defineProperty(this, "onopen", { get: () => undefined, set: intercept });
      }
    };
    const convs = [...this.groups].map(([conv, all]) => ({ conv, kind: "group", name: conv, head: all.length, read: this.read.get(conv) ?? 0, last: all.slice(-3) }));
    this.server.snapshot = { convs, next: null, ...(this.server.snapshot as { next?: string }).next && this.server.snapshot };
    this.chat = await openClient({ user: "alice", token: () => "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket, store: { ...this.#store, close() {} } });
    this.models = modelsOf(this.chat, () => this.#storage);
    if (this.#isOnline) await this.chat.ready();
    return this;
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    await this.chat?.close({ timeoutMs: 0 });
  }

  async setOnline(isOnline: boolean): Promise<void> {
    const wasOnline = this.#isOnline;
    this.#isOnline = isOnline;
    if (wasOnline && !isOnline) this.#socket?.onclose({ code: 1006 });
    if (!wasOnline && isOnline) this.#open?.();
    if (isOnline) await this.chat.ready();
  }

  /** Subscribes, as a view does, until the next restart. */
  show<M extends Model<object>>(model: M): M {
    this.#stops.push(model.subscribe(() => {}));
    return model;
  }

  /** Adds a message. Before {@link start}, it is history. */
  post(conv: string, from: string, body: unknown, more: Partial<WireMessage> = {}): WireMessage {
    const all = defined(this.groups.get(conv));
    const message = { conv, cseq: all.length + 1, from, ts: Date.now() + all.length, body, mid: `${conv}-${all.length}`, ...more };
    all.push(message);
    if (this.chat) this.event({ k: "msg", ...message });
    return message;
  }

  event(fields: object): void {
    this.server.send({ t: "ev", u: ++this.#events, ...fields });
  }

  commands(kind: string): Frame[] {
    return this.server.commands.filter(({ t }) => t === kind);
  }

  #answer(command: Frame): object | undefined {
    const conv = command.to?.conv ?? command.conv;
    const all = this.groups.get(conv) ?? [];
    if (command.t === "send") {
      const { cseq, ts } = all.find(({ mid }) => mid === command.mid) ?? this.post(conv, "alice", command.body, { mid: command.mid, re: command.re });
      return { t: "ok", conv, cseq, ts };
    }
    if (command.t === "edit") {
      const message = Object.assign(defined(all[command.cseq - 1]), { body: command.body, rev: (all[command.cseq - 1]?.rev ?? 0) + 1 });
      this.event({ k: "edit", conv, cseq: message.cseq, rev: message.rev, body: message.body });
    }
    if (command.t === "hist") {
      const { after, before = Infinity, limit = 50 } = command;
      const rest = all.filter(({ cseq }) => (after === undefined ? cseq < before : cseq > after));
      return { t: "page", msgs: after === undefined ? rest.slice(-limit) : rest.slice(0, limit), more: rest.length > limit };
    }
    if (command.t === "members") return { t: "members", members: ["alice", ...Object.keys(NAMES)].map((user) => ({ user, role: "member" })), next: null };
    if (command.t === "profiles") return { t: "profiles", profiles: command.users.map((user: string) => ({ user, rev: 1, name: NAMES[user] })) };
    return undefined;
  }
}

export function refusal(code: number, name: string, msg: string): object {
  return { t: "err", code, name, temp: false, msg };
}

/** Models report from timers, so this polls. */
export async function eventually(holds: () => unknown): Promise<void> {
  for (const until = Date.now() + TIME_MAX_MS; !holds(); await sleep(1)) assert.ok(Date.now() < until, `not in time: ${holds}`);
}
