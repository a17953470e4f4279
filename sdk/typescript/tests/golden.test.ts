/** The golden vectors of the protocol: everything a server may say is taken in, and what we say has a shape that they know. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "../client/frames.ts";
import { Bench, BOB, event, type Frame, message, welcome } from "./bench.ts";
import { GROUP, scripted } from "./scripted.ts";

interface Vector {
  readonly name: string;
  readonly frame: string;
}

function vectors(file: string): Vector[] {
  const lines = readFileSync(join(process.env["CHATCELLS_GOLDEN"]!, file), "utf8").trim().split("\n");
  return lines.map((line) => JSON.parse(line));
}

test("every valid server frame is taken in", () => {
  for (const { name, frame } of vectors("server_valid.jsonl")) {
    const bench = new Bench();
    bench.live([message(914, "alice", "x")]);
    // An event's number says only when it may come.
    const { u, ...rest } = JSON.parse(frame);
    const next = rest.t === "ev" ? { ...rest, u: 10 + (rest.n ?? 1) } : JSON.parse(frame);
    assert.doesNotThrow(() => parse(frame), name);
    bench.say(next);
    const isEnd = ["welcome", "snap"].includes(next.t) || next.after_ms === 0;
    assert.equal(bench.disconnects, isEnd ? 1 : 0, name);
  }
});

test("every invalid server frame is refused", () => {
  for (const { name, frame } of vectors("server_invalid.jsonl")) assert.throws(() => parse(frame), Error, name);
});

test("what the client says is among the valid client frames", () => assertKnown(everything()));

test("the commands of the features are among the valid client frames", async (t) => {
  const { client, server } = await scripted(t);
  await Promise.all([client.pin(BOB, 1, true), client.pins(BOB), client.loadMessage(BOB, 1), client.clear(BOB, 1), client.rename(GROUP, "Crew")]);
  await Promise.all([client.profiles(["bob"]), client.report(BOB, 1, "spam")]);
  assert.deepEqual([...new Set(server.commands.map(({ t }) => t))].sort(), ["clear", "hist", "pin", "pins", "profiles", "rename", "report"]);
  assertKnown(server.commands);
});

function assertKnown(frames: readonly Frame[]): void {
  const known = new Map<string, Set<string>>();
  for (const { frame } of vectors("client_valid.jsonl")) {
    const { t = "", ...fields } = JSON.parse(frame);
    known.set(t, new Set([...(known.get(t) ?? []), ...shape(fields)]));
  }
  for (const frame of frames) {
    // Every write has a `mid`. A server ignores it where it does not remember it.
    const { t, mid: _, ...fields } = frame;
    for (const field of shape(fields)) assert.ok(known.get(t)?.has(field), `${t} with ${field}`);
  }
}

/** Names and types of fields, those of `to` and `resume` included. */
function shape(fields: object): string[] {
  return Object.entries(fields).flatMap(([name, value]) => {
    if (name === "body") return [name];
    if (name === "to" || name === "resume") return shape(value ?? {}).map((inner) => `${name}.${inner}`);
    return [`${name}: ${Array.isArray(value) ? "list" : typeof value}`];
  });
}

/** A session that says all it can. */
function everything(): Frame[] {
  const bench = new Bench();
  const frames = [bench.hello()];
  const conv = { conv: BOB, kind: "direct", with: "bob", head: 9, read: 0, last: [message(9, "bob", "x")] };
  bench.say(welcome({ resumed: false }), { t: "snap", at: 10, convs: [conv], next: null }, { t: "live", u: 10 });
  for (const to of ["user:bob", "user:bob", "group"]) bench.write("x", to);
  bench.state.archive.put({ ...bench.state.archive.get(BOB)!, read: 9 });
  frames.push(...bench.save());
  frames.push(...bench.say({ t: "ev", u: 11, k: "head", conv: BOB, cseq: 12, eseq: 13 }, event(12, "msg", { ...message(1, "carol", 1), conv: "other" })));
  const read = frames.find((frame) => frame.t === "read");
  frames.push(...bench.say({ t: "ok", id: read!.id }), ...bench.save(), ...bench.pass(1500));
  bench.state.session.closed(1006);
  bench.step();
  frames.push(bench.hello());
  assert.deepEqual([...new Set(frames.map((frame) => frame.t))].sort(), ["ack", "convs", "hello", "hist", "ping", "read", "send"]);
  return frames;
}
