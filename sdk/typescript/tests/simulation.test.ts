/**
 * A client among cut connections, crashes, lost answers, slow writes and snapshots: whatever happens, no message is lost, doubled or out of
 * order. `SEED=7 node tests/run.mjs simulation` repeats one run, `RUNS=5000` makes more of them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Kept } from "../client/archive.ts";
import { View } from "../client/view.ts";
import { Bench, type Frame } from "./bench.ts";
import { Model, randomFrom } from "./model.ts";

const RUNS = Number(process.env["RUNS"] ?? 100);
const STEPS = 150;
const PLACES = ["user:bob", "user:carol", "big"];

class World {
  readonly #random;
  readonly #model: Model;
  #bench = new Bench();
  /** On their way to the server. */
  #sent: Frame[] = [];
  /** What alice wrote where, in order. */
  readonly #written = new Map<string, string[]>(PLACES.map((place) => [place, []]));
  #count = 0;

  constructor(seed: number) {
    this.#random = randomFrom(seed);
    this.#model = new Model(this.#random);
    this.#model.onAck = (useq) => assert.ok(this.#kept() >= useq, "an ack for what the store does not have");
  }

  step(): void {
    const dice = this.#random() * 20;
    if (dice < 2) this.#write();
    else if (dice < 7) this.#others();
    else if (dice < 10) this.#sent.push(...this.#bench.save());
    else if (dice < 11) this.#cut();
    else if (dice < 11.5) this.#crash();
    else if (dice < 11.7) this.#model.trim();
    else if (dice < 12) this.#sent.push(...this.#bench.pass(500));
    else if (dice < 12.7) this.#read();
    else this.#exchange();
    this.#check();
  }

  /** Nothing is in the way any more: everything arrives. */
  settle(): void {
    for (let turn = 0; turn < 400; turn++) {
      this.#exchange(Infinity);
      this.#sent.push(...this.#bench.save(), ...this.#bench.pass(100));
    }
    for (const place of PLACES) {
      const { view, archive } = this.#bench.state;
      const all = this.#model.convs.get(place === "big" ? place : `with-${place.slice(5)}`)?.msgs ?? [];
      const own = all.filter((message) => message.from === "alice").map((message) => message.mid);
      assert.deepEqual(own, this.#written.get(place), `what arrived at ${place}`);
      // A conversation that the snapshot did not name shows nothing.
      if (!archive.get(archive.resolve(place))) continue;
      const shown = view.messages(place).map(({ cseq, body, rev }) => ({ cseq, body, rev }));
      const expected = all.map(({ cseq, body, rev = 0 }) => ({ cseq, body, rev }));
      assert.deepEqual(shown, expected.slice(expected.length - shown.length), `what is shown of ${place}`);
      assert.ok(shown.length || !all.length, `nothing is shown of ${place}`);
    }
    assert.equal(this.#bench.state.session.connection.state, "live");
    this.#checkCounts();
  }

  #checkCounts(): void {
    const { view } = this.#bench.state;
    for (const { id, unread, mentions, members } of view.conversations().filter(({ id }) => !id.startsWith("user:"))) {
      const conv = this.#model.convs.get(id);
      assert.deepEqual({ unread, mentions, members }, conv && this.#model.counts(conv), `the counts of ${id}`);
      for (const { cseq, replies = 0 } of view.messages(id)) {
        assert.equal(replies, conv?.msgs.filter(({ re, deleted }) => re === cseq && !deleted).length, `the replies to ${cseq} of ${id}`);
      }
    }
  }

  /** Alice reads some of what is unread. */
  #read(): void {
    const { archive } = this.#bench.state;
    const conv = this.#pick(archive.all()) as Kept | undefined;
    if (conv) archive.put({ ...conv, read: Math.max(conv.read, Math.min(conv.head, conv.read + 1)) });
  }

  #check(): void {
    const { archive, outbox, view, session } = this.#bench.state;
    assert.deepEqual(view.conversations(), new View(archive, outbox).conversations(), "the list differs from a rebuilt one");
    assert.equal(session.mailbox.total.value, view.conversations().reduce((sum, { unread }) => sum + unread, session.mailbox.total.unlisted ?? 0));
    for (const place of PLACES) {
      const messages = this.#bench.state.view.messages(place);
      const mids = messages.map((message) => message.mid);
      assert.equal(new Set(mids).size, mids.length, "shown twice");
      const numbers = messages.flatMap((message) => message.cseq ?? []);
      numbers.forEach((cseq, at) => assert.equal(cseq, numbers[0]! + at, "a gap"));
    }
  }

  #write(): void {
    const place = this.#pick(PLACES);
    const mid = `mid-${++this.#count}`;
    this.#bench.state.outbox.add({ mid, to: place, body: JSON.stringify(mid), ts: this.#bench.clock.unix() });
    // The application was told that it is durable.
    this.#sent.push(...this.#bench.save());
    this.#written.get(place)!.push(mid);
  }

  #others(): void {
    const conv = this.#pick([...this.#model.convs.values()]);
    const [dice, text] = [this.#random(), `text-${++this.#count}`];
    const body = this.#random() < 0.4 ? { text, mentions: ["alice"] } : text;
    const cseq = conv.msgs.length ? 1 + Math.floor(this.#random() * conv.msgs.length) : undefined;
    if (cseq && dice < 0.3) this.#model.edit(conv.conv, cseq, dice < 0.15 ? body : undefined);
    else if (!conv.with && dice < 0.4) this.#model.join(conv, text);
    else this.#model.post(conv.conv, conv.with ?? "dave", body, `theirs-${this.#count}`, dice < 0.6 ? cseq : undefined);
  }

  #exchange(most = 1 + Math.floor(this.#random() * 6)): void {
    const { session } = this.#bench.state;
    if (!this.#model.isOpen) {
      this.#sent = [];
      this.#model.out = [];
      const before = this.#bench.connects.length;
      this.#bench.pass(31_000);
      if (this.#bench.connects.length === before) return;
      session.connected();
      this.#sent.push(...this.#bench.step());
    }
    for (const frame of this.#sent.splice(0, most)) this.#model.take(frame);
    for (const frame of this.#model.out.splice(0, most)) this.#sent.push(...this.#bench.say(frame));
    const { connection } = session;
    if (connection.state !== "waiting") return;
    assert.equal(connection.why, "heartbeat timed out");
    this.#model.isOpen = false;
  }

  #cut(): void {
    this.#model.isOpen = false;
    this.#bench.state.session.closed(1006);
    this.#bench.step();
  }

  /** What the store does not have is gone. */
  #crash(): void {
    this.#model.isOpen = false;
    this.#bench = new Bench(this.#bench.disk, this.#bench.clock.time);
  }

  #kept(): number {
    return (this.#bench.disk.get("s") as { cursor: { useq: number } } | undefined)?.cursor.useq ?? 0;
  }

  #pick<T>(all: readonly T[]): T {
    return all[Math.floor(this.#random() * all.length)]!;
  }
}

test("no message is lost, doubled or out of order, and the counts are the server's", () => {
  const only = process.env["SEED"];
  const seeds = only ? [Number(only)] : Array.from({ length: RUNS }, (_, seed) => seed);
  for (const seed of seeds) {
    try {
      const world = new World(seed);
      for (let at = 0; at < STEPS; at++) world.step();
      world.settle();
    } catch (error) {
      throw new Error(`SEED=${seed}: ${(error as Error).message}`, { cause: error });
    }
  }
});
