/** The cursor: resuming, gaps in the mailbox, snapshots and epochs. */
import assert from "node:assert/strict";
import { DIRECT, direct, GROUP, message, posted, stored, TS, welcome } from "../harness/frames.ts";
import { scenario } from "../harness/scenario.ts";

scenario("a lost connection resumes from the cursor, with the resume token", async ({ client, server, live }) => {
  const first = await live();
  assert.deepEqual([first.hello.tok, first.hello.resume], ["first", undefined]);
  first.say(posted(11, 1, "one"));
  await first.expectAck(11);
  first.drop();
  const second = (await server.accept()).resume(11, posted(12, 2, "two"));
  assert.deepEqual([second.hello.tok, second.hello.dev], ["resume-token", first.hello.dev]);
  await client.expectBodies(DIRECT, ["one", "two"]);
});

scenario("an acknowledged cursor survives a crash", async ({ client, server, open, live }) => {
  const first = await live();
  first.say(posted(11, 1, "one"));
  await first.expectAck(11);
  await client.kill();
  await open();
  const second = (await server.accept()).resume(11);
  assert.equal(second.hello.dev, first.hello.dev);
  await client.ready();
});

scenario("a replay is acknowledged before it ends", async ({ server, live }) => {
  (await live()).close(4000);
  const peer = await server.accept();
  peer.say(welcome({ resumed: true, head: 2000 }), ...Array.from({ length: 512 }, (_, at) => posted(11 + at, 1 + at, at)));
  await peer.expectAck(522);
});

scenario("an event can cover several numbers, and one of an unknown kind is skipped", async ({ client, live }) => {
  const peer = await live();
  peer.say({ t: "ev", u: 13, n: 3, k: "dlvd", conv: DIRECT, user: "bob", upto: 0 }, { t: "ev", u: 14, k: "hologram" }, posted(15, 1, "one"));
  await peer.expectAck(15);
  await client.expectBodies(DIRECT, ["one"]);
});

scenario("edits and deletions change the messages", async ({ client, live }) => {
  const change = { t: "ev", conv: DIRECT, ts: TS, rev: 1 };
  const peer = await live({ convs: [direct(message(1, "one"), message(2, "two"))] });
  peer.say({ ...change, u: 11, k: "edit", cseq: 1, body: { text: "uno" } }, { ...change, u: 12, k: "del", cseq: 2 });
  await client.expectBodies(DIRECT, [{ text: "uno" }, null]);
});

scenario("a repeated event is delivered once", async ({ client, live }) => {
  (await live()).say(posted(11, 1, "one"), posted(11, 1, "one"), posted(12, 2, "two"));
  await client.expectBodies(DIRECT, ["one", "two"]);
});

scenario("a gap ends the connection, and the resume fills it", async ({ client, server, live }) => {
  const first = await live();
  first.say(posted(11, 1, "one"));
  await first.expectAck(11);
  first.say(posted(13, 3, "three"));
  (await server.accept()).resume(11, posted(12, 2, "two"), posted(13, 3, "three"));
  await client.expectBodies(DIRECT, ["one", "two", "three"]);
  assert.equal(first.acked, 11);
});

scenario("a replay that ends before its last event counts as a gap", async ({ server, live }) => {
  (await live()).close(4000);
  (await server.accept()).say(welcome({ resumed: true, head: 12 }), { t: "live", u: 12 });
  (await server.accept()).resume(10);
});

scenario("the messages behind a large group's head are fetched, page by page", async ({ client, server, live }) => {
  const [one, two, three] = ["one", "two", "three"].map((body, at) => message(at + 1, body, { conv: GROUP }));
  const pages = new Map([[5, { msgs: [two], more: true, eseq: 6 }], [6, { msgs: [three], more: false, eseq: 7 }]]);
  server.answers.hist = ({ since }) => ({ t: "page", conv: GROUP, ...(pages.get(since) ?? { msgs: [], more: false, eseq: since }) });
  const peer = await live({ convs: [{ conv: GROUP, kind: "group", name: "Crowd", members: 300, head: 1, read: 0, unread: 1, eseq: 5, last: [one] }] });
  peer.say({ t: "ev", u: 11, k: "head", conv: GROUP, cseq: 3, eseq: 7 });
  await client.expectBodies(GROUP, ["one", "two", "three"]);
});

scenario("a snapshot after a trimmed mailbox replaces the messages", async ({ client, server, live }) => {
  (await live({ convs: [direct(message(1, "since deleted"))] })).close(4000);
  const peer = (await server.accept()).snapshot({ at: 5000, why: "trimmed", convs: [direct(message(2, "newer"))] });
  await client.expectBodies(DIRECT, ["newer"]);
  peer.close(4000);
  (await server.accept()).resume(5000);
});

scenario("a new epoch discards the history, whose numbers are then used again", async ({ client, server, live }) => {
  (await live({ convs: [direct(message(1, "kept"), message(2, "lost"))] })).close(4000);
  const peer = (await server.accept()).snapshot({ at: 4, why: "epoch", ep: "k4", convs: [direct(message(1, "kept"))] });
  peer.say(posted(5, 2, "rewritten"));
  await peer.expectAck(5);
  await client.expectBodies(DIRECT, ["kept", "rewritten"]);
  peer.close(4000);
  assert.deepEqual((await server.accept()).hello.resume, { ep: "k4", useq: 5 });
});

scenario("an unanswered message is sent again in a new epoch", async ({ client, server, live }) => {
  const first = await live();
  const sent = client.send(DIRECT, "hello");
  const { mid } = await first.next("send");
  first.drop();
  const second = (await server.accept()).snapshot({ at: 4, why: "epoch", ep: "k4" });
  const again = await second.next("send");
  second.say(stored(again, 1));
  assert.deepEqual([again.mid, (await sent).cseq], [mid, 1]);
});

scenario("a welcome that resumes in another epoch is refused", async ({ client, server, live }) => {
  (await live()).close(4000);
  (await server.accept()).say(welcome({ resumed: true, ep: "k4", head: 11 }), posted(11, 1, "from another history"));
  (await server.accept()).resume(10, posted(11, 1, "one"));
  await client.expectBodies(DIRECT, ["one"]);
});
