/** The outbox: each write is applied once and in order, whatever is lost or refused. */
import assert from "node:assert/strict";
import { DIRECT, direct, message, posted, refusal, stored } from "../harness/frames.ts";
import { scenario } from "../harness/scenario.ts";
import type { Peer } from "../harness/server.ts";

/** Plays a server that enforces `after`, until it has stored `count` messages. Returns their bodies. */
async function store(peer: Peer, count: number): Promise<unknown[]> {
  const log = new Map<string, unknown>();
  while (log.size < count) {
    const send = await peer.next("send");
    if (send.after && !log.has(send.after)) peer.say(refusal(send, "out_of_order"));
    else peer.say(stored(send, log.set(send.mid, send.body).size));
  }
  return [...log.values()];
}

scenario("a send whose answer is lost is repeated unchanged", async ({ client, server, live }) => {
  const first = await live();
  const sent = client.send("user:bob", { text: "héllo 👍", list: [1, null] });
  const { id: _, ...send } = await first.next("send");
  first.drop();
  const second = (await server.accept()).resume(10);
  const { id, ...again } = await second.next("send");
  second.say({ ...stored({ id }, 1), dup: true });
  assert.deepEqual(again, send);
  assert.deepEqual(await sent, { conv: DIRECT, cseq: 1 });
});

scenario("the message's own event completes a send whose answer is lost", async ({ client, server, live }) => {
  const first = await live();
  const sent = client.send(DIRECT, "hello");
  const { mid } = await first.next("send");
  first.drop();
  const second = (await server.accept()).resume(10, posted(11, 1, "hello", { from: "alice", mid }));
  assert.equal((await sent).cseq, 1);
  await second.expectAck(11);
  await client.expectBodies(DIRECT, ["hello"]);
  assert.deepEqual(second.inbox, []);
});

scenario("messages that were queued offline survive a crash, in order", async ({ client, server, open }) => {
  server.isDown = true;
  await open();
  for (const body of ["one", "two", "three"]) await client.queue("user:bob", body);
  await client.kill();
  server.isDown = false;
  await open();
  assert.deepEqual(await store((await server.accept()).snapshot(), 3), ["one", "two", "three"]);
});

scenario("a message in flight keeps its mid through a crash", async ({ client, server, open, live }) => {
  const first = await live();
  await client.queue(DIRECT, "hello");
  const { mid } = await first.next("send");
  await client.kill();
  await open();
  assert.equal((await (await server.accept()).snapshot().next("send")).mid, mid);
});

scenario("pipelined messages keep their order through a temporary refusal", async ({ client, live }) => {
  const peer = await live();
  for (const body of ["one", "two", "three"]) await client.queue(DIRECT, body);
  peer.say(refusal(await peer.next("send"), "unavailable"));
  assert.deepEqual(await store(peer, 3), ["one", "two", "three"]);
});

scenario("a refused message does not block the next", async ({ client, live }) => {
  const peer = await live();
  for (const body of ["one", "two", "three"]) await client.queue(DIRECT, body);
  peer.say(refusal(await peer.next("send"), "rejected"));
  assert.deepEqual(await store(peer, 2), ["two", "three"]);
});

scenario("a retry waits as long as the server asks", async ({ client, live }) => {
  const peer = await live();
  await client.queue(DIRECT, "hello");
  const send = await peer.next("send");
  const refusedAt = performance.now();
  peer.say(refusal(send, "slow_down", { retry_ms: 800 }));
  await store(peer, 1);
  // Clients round to milliseconds.
  assert.ok(performance.now() - refusedAt > 798);
});

scenario("a change is repeated with the same mid", async ({ client, server, live }) => {
  const first = await live({ convs: [direct(message(1, "one"))] });
  const reacted = client.command({ t: "react", conv: DIRECT, cseq: 1, key: "+1", on: true });
  const { mid } = await first.next("react");
  first.drop();
  const second = (await server.accept()).resume(10);
  const again = await second.next("react");
  second.say({ t: "ok", id: again.id, rev: 0 });
  await reacted;
  assert.match(mid, /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  assert.equal(again.mid, mid);
});

scenario("a message behind a refused timer is never sent", async ({ client, live }) => {
  const peer = await live();
  const refused = assert.rejects(client.command({ t: "timer", conv: DIRECT, ttl_ms: 60_000 }), { reason: "denied" });
  const timer = await peer.next("timer");
  await client.queue(DIRECT, "meant to expire");
  peer.say(refusal(timer, "denied"));
  await refused;
  await client.queue(DIRECT, "later");
  assert.deepEqual(await store(peer, 1), ["later"]);
});
