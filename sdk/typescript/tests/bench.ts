/** A chat without network, disk or time of its own: a test plays the server, the store and the clock. */
import assert from "node:assert/strict";
import type { Command } from "../client/calls.ts";
import type { WireMessage } from "../client/frames.ts";
import { type Config, State } from "../client/state.ts";
import { Transients } from "../client/transient.ts";
import type { Update } from "../client/types.ts";

export const BOB = "conv-with-bob";
export const START = 1_790_000_000_000;

export type Frame = Command & { readonly id: number } & Record<string, any>;

export class Bench {
  /** What the store has. */
  readonly disk: Map<string, unknown>;
  readonly state: State;
  readonly changes: Update[] = [];
  readonly clock = { time: 0, now: () => this.clock.time, unix: () => START + this.clock.time, random: () => 0.5 };
  /** The server's answer to `blocks`. */
  blocked: readonly string[] = [];
  connects: string[] = [];
  disconnects = 0;
  /** How often the application was asked for a token. */
  tokens = 0;
  #mid = 0;

  constructor(disk = new Map<string, unknown>(), time = 0, config: Partial<Config> = {}) {
    this.disk = disk;
    this.clock.time = time;
    const entries = [...disk].sort(([a], [b]) => (a < b ? -1 : 1));
    this.state = new State(this.clock, { urls: ["ws://a"], device: "d", ...config }, entries);
  }

  /** Lets the session act; gives the frames that it sent, without signs of life and without `blocks`, which it answers. */
  step(): Frame[] {
    const { session, effects } = this.state;
    session.step();
    const outputs = session.outputs.splice(0);
    const changes = effects.changes();
    this.changes.push(...changes);
    for (const output of outputs) {
      if (output.do === "connect") this.connects.push(output.url);
      if (output.do === "disconnect") this.disconnects++;
      if (output.do === "token") session.token(`jwt${++this.tokens}`);
    }
    const frames = outputs.flatMap((output) => (output.do === "send" ? [JSON.parse(output.text)] : []));
    if (outputs.some((output) => output.do === "token")) return this.step();
    const blocks = frames.find(({ t }) => t === "blocks");
    const later = blocks ? this.say({ t: "blocks", id: blocks.id, users: this.blocked, next: null }) : [];
    return [...frames.filter((frame) => frame.t && frame !== blocks), ...later];
  }

  /** The store takes what is new, and the session goes on. */
  save(): Frame[] {
    const changes = this.state.changes();
    for (const [key, value] of changes?.entries ?? []) {
      if (value === undefined) this.disk.delete(key);
      else this.disk.set(key, structuredClone(value));
    }
    changes?.saved();
    return this.step();
  }

  say(...frames: object[]): Frame[] {
    this.state.session.text(frames.map((frame) => JSON.stringify(frame)).join("\n"));
    return this.step();
  }

  pass(ms: number): Frame[] {
    this.clock.time += ms;
    return this.step();
  }

  /** Connects, as soon as the session wants to, and gives the `hello`. */
  hello(): Frame {
    for (const before = this.connects.length; this.connects.length === before; ) this.pass(100);
    this.state.session.connected();
    return this.step()[0]!;
  }

  /** Connects for the first time, with a conversation with bob of which `msgs` are there. */
  live(msgs: readonly WireMessage[] = []): Frame[] {
    this.hello();
    const head = msgs.at(-1)?.cseq ?? 0;
    const conv = { conv: BOB, kind: "direct", with: "bob", head, read: head, unread: 0, last: msgs };
    this.say(welcome({ resumed: false, why: "new" }), { t: "snap", at: 10, convs: [conv], next: null }, { t: "live", u: 10 });
    return this.save();
  }

  /** Stands in for the driver, which loads them on demand. */
  transients(): Transients {
    const unused = (): never => assert.fail("the bench has no client");
    const remote = { state: this.state, ask: unused, release: unused };
    this.state.session.transients ??= new Transients({ listen: () => unused, ready: unused }, remote, () => {});
    return this.state.session.transients;
  }

  /** Cuts the connection, and connects again with what is said then. */
  resume(...events: object[]): Frame[] {
    this.state.session.closed(1006);
    this.step();
    this.hello();
    const last = Math.max(10, ...events.map((event) => (event as { u: number }).u));
    return this.say(welcome({ resumed: true }), ...events, { t: "live", u: last });
  }

  write(body: unknown, to = "user:bob"): string {
    const mid = `m${++this.#mid}-${this.clock.time}`;
    this.state.outbox.add({ mid, to, body: JSON.stringify(body), ts: this.clock.unix() });
    return mid;
  }

  /** What is on the screen. */
  shown(conv = BOB): (string | undefined)[] {
    return this.state.view.messages(conv).map((message) => `${message.cseq ?? "-"} ${message.body} ${message.state}`);
  }
}

export function welcome(fields: object): object {
  const limits = { frame: 131072, body: 65536, inflight: 64, window: 512 };
  return { t: "welcome", v: 1, user: "alice", sess: "s", rt: "rt", ep: "k1", head: 10, hb_ms: 25000, limits, now: START, ...fields };
}

export function message(cseq: number, from: string, body: unknown, more: object = {}): WireMessage {
  return { conv: BOB, cseq, from, ts: START + cseq, body, ...more };
}

export function event(u: number, k: string, fields: object): object {
  return { t: "ev", u, k, conv: BOB, ...fields };
}

export function told(u: number, cseq: number, from: string, body: unknown, more: object = {}): object {
  return event(u, "msg", message(cseq, from, body, more));
}
