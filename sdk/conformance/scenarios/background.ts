/** An app in the background acknowledges nothing, so that the server sends it push notifications. */
import assert from "node:assert/strict";
import { PHONE_CLIENTS } from "../harness/driver.ts";
import { DIRECT, posted, stored } from "../harness/frames.ts";
import { scenario } from "../harness/scenario.ts";

scenario("an idle client in the background disconnects, and resumes in the foreground", async ({ client, server, live }) => {
  const first = await live();
  first.say(posted(11, 1, "one"));
  await first.expectAck(11);
  await client.setBackground(true);
  await first.expectClosed();
  await client.setBackground(false);
  await (await server.accept()).resume(11, posted(12, 2, "two")).expectAck(12);
  await client.expectBodies(DIRECT, ["one", "two"]);
}, PHONE_CLIENTS);

scenario("in the background, a write goes out, and neither an ack nor a resume acknowledges an event", async ({ client, server, live }) => {
  const first = await live();
  await client.setBackground(true);
  await first.expectClosed();
  await client.queue(DIRECT, "reply");
  // So many events are acknowledged without delay.
  const events = Array.from({ length: 64 }, (_, at) => posted(11 + at, 1 + at, at));
  const bodies = events.map(({ body }) => body);
  const second = (await server.accept()).resume(10, ...events);
  await second.next("send");
  await client.expectBodies(DIRECT, bodies);
  second.close(4000);
  const third = (await server.accept()).resume(10, ...events);
  const send = await third.next("send");
  third.say(stored(send, 65), posted(75, 65, "reply", { from: "alice", mid: send.mid }));
  await third.expectClosed();
  assert.deepEqual([second.acked, third.acked], [0, 0]);
  await client.expectBodies(DIRECT, [...bodies, "reply"]);
}, PHONE_CLIENTS);

scenario("what has arrived in the background is acknowledged in the foreground", async ({ client, live }) => {
  const peer = await live();
  await client.queue(DIRECT, "keeps the connection open");
  await peer.next("send");
  await client.setBackground(true);
  peer.say(posted(11, 1, "one"));
  await client.expectBodies(DIRECT, ["one"]);
  await client.setBackground(false);
  await peer.expectAck(11);
}, PHONE_CLIENTS);
