/** The whole client against a server that a test scripts: a stand-in for `WebSocket` that opens no socket. */
import type { TestContext } from "node:test";
import { type ChatClient, openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { BOB, type Frame, message, welcome } from "./bench.ts";
import { until } from "./until.ts";

export const GROUP = "group";
export const FEATURES = ["clear", "pins", "rename"];

const CONVERSATIONS = [
  { conv: BOB, kind: "direct", with: "bob", head: 2, read: 2, last: [message(1, "bob", "one"), message(2, "bob", "two")] },
  { conv: GROUP, kind: "group", name: "Team", members: 3, head: 0, read: 0 },
];

const RESPONSES: Record<string, object> = {
  pins: { t: "pins", conv: BOB, pins: [] },
  profiles: { t: "profiles", profiles: [] },
  convs: { t: "convs", convs: [], next: null },
  hist: { t: "page", msgs: [], more: false },
};

export class ScriptedServer {
  /** What the client has sent, without `hello`, `ack`, `ping` and `blocks`. */
  readonly commands: Frame[] = [];
  /** The fields of the snapshot. */
  snapshot: object = { convs: CONVERSATIONS, next: null };
  /** The pages of `blocks`. */
  blocks: readonly (readonly string[])[] = [[]];
  /** The cursor in the latest `hello`. */
  resume: unknown;
  /** Returns the response to a command, without its `id`. `undefined` selects a successful one. */
  respond: (command: Frame) => object | undefined = () => undefined;
  readonly webSocket: typeof WebSocket;
  readonly #features: readonly string[];
  #deliver: (data: string) => void = () => {};

  constructor(features: readonly string[] = FEATURES) {
    this.#features = features;
    const server = this;
    this.webSocket = class {
      onopen?: () => void;
      onmessage?: (event: { data: string }) => void;
      constructor() {
        server.#deliver = (data) => this.onmessage?.({ data });
        queueMicrotask(() => this.onopen?.());
      }
      send(text: string): void {
        queueMicrotask(() => server.#receive(JSON.parse(text)));
      }
      close(): void {}
    } as unknown as typeof WebSocket;
  }

  send(...frames: object[]): void {
    this.#deliver(frames.map((frame) => JSON.stringify(frame)).join("\n"));
  }

  #receive(frame: Frame): void {
    if (frame.t === "hello") {
      this.resume = frame.resume;
      const snapshot = frame.resume ? [] : [{ t: "snap", at: 10, ...this.snapshot }];
      const greeting = welcome({ resumed: !!frame.resume, features: this.#features, now: Date.now() });
      this.send(greeting, ...snapshot, { t: "live", u: frame.resume?.useq ?? 10 });
    } else if (frame.t === "ping") {
      this.send({ t: "pong", id: frame.id });
    } else if (frame.t === "blocks") {
      const page = Number(frame.cursor ?? 0);
      this.send({ t: "blocks", id: frame.id, users: this.blocks[page], next: page + 1 < this.blocks.length ? `${page + 1}` : null });
    } else if (frame.id !== undefined) {
      this.commands.push(frame);
      this.send({ ...(this.respond(frame) ?? RESPONSES[frame.t] ?? { t: "ok" }), id: frame.id });
    }
  }
}

/** A live client of alice, who chats with bob and is in one group. It is closed when the test ends. */
export async function scripted(t: TestContext, server = new ScriptedServer(), store = memoryStore()): Promise<{ client: ChatClient; server: ScriptedServer }> {
  const client = await openClient({ token: async () => "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket, store });
  t.after(() => client.close());
  await until(client, "it is connected", () => client.connection.state === "live");
  return { client, server };
}
