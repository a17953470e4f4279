/** The protocol's golden vectors, and the frames that scenarios are built from. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

// biome-ignore lint/suspicious/noExplicitAny: scenarios assert on frames of every shape
export type Frame = Record<string, any>;

/** The direct conversation of the golden vectors, and a group. The Rust client reads the kind from the ID. */
export const DIRECT = "wSwBCfcz7CMBrgW9ARmhkiYzvPCYx9emzA";
export const GROUP = "wSwBCfcz7CMCrgW9ARmhkiYzvPCYx9emzA";
export const TS = 1_790_000_000_000;

export function vectors(file: string): Frame[] {
  const text = readFileSync(join(import.meta.dirname, "../../../cell/protocol/golden", `${file}.jsonl`), "utf8");
  return text.trim().split("\n").map((line) => JSON.parse(line));
}

export function welcome(fields: Frame): Frame {
  const limits = { frame: 131_072, body: 65_536, inflight: 64, window: 512 };
  const features = ["clear", "files", "pins", "profiles", "rename", "reports", "search", "views"];
  return { t: "welcome", v: 1, user: "alice", sess: "s", rt: "resume-token", ep: "k3", head: 0, hb_ms: 25_000, limits, now: Date.now(), features, ...fields };
}

export function message(cseq: number, body: unknown, fields: Frame = {}): Frame {
  return { conv: DIRECT, cseq, from: "bob", ts: TS, body, ...fields };
}

/** A `msg` event. */
export function posted(u: number, cseq: number, body: unknown, fields: Frame = {}): Frame {
  return { t: "ev", u, k: "msg", ...message(cseq, body, fields) };
}

/** The direct conversation, with these messages. */
export function direct(...last: Frame[]): Frame {
  const head = last.at(-1)?.cseq ?? 0;
  return { conv: DIRECT, kind: "direct", with: "bob", head, read: 0, unread: head, last };
}

export function stored({ id }: Frame, cseq: number): Frame {
  return { t: "ok", id, conv: DIRECT, cseq, ts: TS };
}

export function refusal({ id }: Frame, name: string, fields: Frame = {}): Frame {
  return { t: "err", id, ...vectors("errors").find((error) => error.name === name), msg: name, ...fields };
}

const KNOWN_FIELDS = new Set(vectors("client_valid").flatMap(({ frame }) => fieldsOf(JSON.parse(frame))));

/** Fails unless a golden vector of the same command has each field, with the same type. */
export function assertKnownFields(frame: Frame): void {
  // Any write may have a `mid`, and any frame an acknowledgement.
  const { mid: _mid, a: _a, ...rest } = frame;
  assert.deepEqual(fieldsOf(rest).filter((field) => !KNOWN_FIELDS.has(field)), [], "the client sent fields that no golden vector has");
}

function fieldsOf(frame: Frame, prefix: string = frame.t): string[] {
  return Object.entries(frame).flatMap(([name, value]) => {
    if (name === "body") return `${prefix}.body`;
    if (value && (name === "to" || name === "resume")) return fieldsOf(value, `${prefix}.${name}`);
    return `${prefix}.${name}: ${Array.isArray(value) ? "array" : typeof value}`;
  });
}
