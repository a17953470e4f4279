/** A viewed room stays complete through lost frames and lost connections. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { WireMessage } from "../client/frames.ts";
import type { ChatClient, ViewedRoom } from "../client/index.ts";
import { type Frame, message } from "./bench.ts";
import { ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

const ROOM = "room";

/** Each event is the state of a message after it. */
class RoomServer extends ScriptedServer {
  events: WireMessage[] = [];
  refusal: object | undefined;

  constructor(count: number) {
    super(["apps"]);
    this.post(count);
    this.respond = (command) => this.refusal ?? (command.t === "view" ? { t: "ok", conv: ROOM, eseq: this.events.length, viewers: 7, name: "Lobby" } : this.#page(command));
  }

  /** Returns the frame for these events, which the test may drop. */
  post(count: number, fields: object = {}): object {
    const head = Math.max(0, ...this.events.map(({ cseq }) => cseq));
    const msgs = Array.from({ length: count }, (_, at) => message(head + at + 1, "bob", `m${head + at + 1}`, { conv: ROOM, ...fields }));
    const since = this.events.length;
    return { t: "viewed", conv: ROOM, since, eseq: this.events.push(...msgs), msgs };
  }

  #page({ since, before = Infinity, limit }: Frame): object {
    const latest = (events: readonly WireMessage[]): WireMessage[] => [...new Map(events.map((one) => [one.cseq, one])).values()];
    if (since !== undefined) return { t: "page", msgs: latest(this.events.slice(since, since + limit)), eseq: Math.min(this.events.length, since + limit) };
    const earlier = latest(this.events).filter(({ cseq }) => cseq < before);
    return { t: "page", msgs: earlier.slice(-limit), more: earlier.length > limit };
  }
}

async function viewing(t: TestContext, count: number): Promise<{ client: ChatClient; server: RoomServer; room: ViewedRoom }> {
  const server = new RoomServer(count);
  const { client } = await scripted(t, server);
  const room = await client.viewRoom(ROOM);
  server.commands.length = 0;
  return { client, server, room };
}

function bodies({ state }: ViewedRoom): unknown[] {
  return state.messages.map(({ body }) => body);
}

function reconnect(server: ScriptedServer): void {
  server.send({ t: "goaway", after_ms: 0 });
}

test("frames that follow on need no request, and nothing enters the list", async (t) => {
  const { client, server, room } = await viewing(t, 1);
  const frame = server.post(1);
  server.send(frame, frame, server.post(0), server.post(1, { cseq: 1, rev: 1, body: "edited" }));
  const { messages: _, ...state } = room.state;
  assert.deepEqual([bodies(room), state], [["edited", "m2"], { status: "live", name: "Lobby", viewers: 7, hasOlder: false }]);
  assert.deepEqual([server.commands, client.conversation(ROOM), client.messages(ROOM)], [[], undefined, []]);
  assert.equal(room.state, room.state);
});

test("a gap is repaired page by page, with the changes of old messages", async (t) => {
  const { client, server, room } = await viewing(t, 2);
  server.post(1, { cseq: 1, rev: 1, deleted: true });
  server.post(150);
  server.send(server.post(1));
  assert.equal(room.state.status, "catching-up");
  await until(client, "the repair", () => room.state.status === "live");
  assert.deepEqual([room.state.messages.length, room.state.messages[0]?.deleted, server.commands.map(({ since }) => since)], [153, true, [2, 102]]);
});

test("a viewer that is far behind starts again with the newest page, and can page back", async (t) => {
  const { client, server, room } = await viewing(t, 2);
  server.post(997);
  server.send(server.post(1));
  await until(client, "the newest page", () => room.state.status === "live");
  assert.deepEqual([bodies(room).length, bodies(room)[0], room.state.hasOlder], [50, "m951", true]);
  server.send(server.post(1, { cseq: 5, rev: 1 }));
  assert.equal(await room.loadOlder(), true);
  assert.deepEqual([bodies(room).length, bodies(room)[0]], [100, "m901"]);
});

test("a room keeps its newest 5,000 messages", async (t) => {
  const { server, room } = await viewing(t, 1);
  server.send(server.post(5000));
  assert.deepEqual([bodies(room).length, bodies(room)[0], await room.loadOlder(), server.commands], [5000, "m2", false, []]);
});

test("a new connection views the room again, and fetches what it has missed", async (t) => {
  const { client, server, room } = await viewing(t, 1);
  server.post(1);
  reconnect(server);
  assert.equal(room.state.status, "catching-up");
  await until(client, "the missed message", () => room.state.status === "live");
  assert.deepEqual([bodies(room), server.commands.map(({ t }) => t)], [["m1", "m2"], ["view", "hist"]]);
});

test("after a restore, the room shows the restored history", async (t) => {
  const { client, server, room } = await viewing(t, 3);
  server.events.length = 1;
  reconnect(server);
  await until(client, "the view", () => room.state.status === "live");
  assert.deepEqual(bodies(room), ["m1"]);
});

test("a view ends when the server ends it or refuses it again, and when the user signs out", async (t) => {
  const [closed, removed, signedOut] = await Promise.all([viewing(t, 1), viewing(t, 1), viewing(t, 1)]);
  closed.server.send({ t: "unviewed", conv: ROOM }, closed.server.post(1));
  removed.server.refusal = { t: "err", code: 403, name: "denied", temp: false };
  reconnect(removed.server);
  await until(removed.client, "the refusal", () => removed.room.state.status === "ended");
  await signedOut.client.signOut();
  assert.deepEqual([closed, removed, signedOut].map(({ room }) => [room.state.status, bodies(room)]), [["ended", ["m1"]], ["ended", ["m1"]], ["ended", []]]);
  assert.equal(removed.room.state.error?.message, "denied");
  await assert.rejects(removed.client.viewRoom(ROOM), { code: 403 });
  assert.deepEqual(bodies(await closed.client.viewRoom(ROOM)), ["m1", "m2"]);
});

test("callers share one view, and its end does not overtake the next one", async (t) => {
  const { client, server, room } = await viewing(t, 1);
  const second = await client.viewRoom(ROOM);
  room.close();
  room.close();
  server.send(server.post(1));
  assert.deepEqual([bodies(second), server.commands], [["m1", "m2"], []]);
  second.close();
  await client.viewRoom(ROOM);
  assert.deepEqual(server.commands.map(({ t, on }) => `${t} ${on}`), ["view false", "view true", "hist undefined"]);
});

test("a message disappears from a room when it expires", async (t) => {
  const { client, server, room } = await viewing(t, 1);
  server.send(server.post(1, { exp: Date.now() + 1000 }));
  assert.equal(bodies(room).length, 2);
  await until(client, "the expiry", () => bodies(room).length === 1);
});
