/** Addresses and tokens: how a client gets back in. */
import assert from "node:assert/strict";
import { DIRECT, refusal, stored, welcome } from "../harness/frames.ts";
import { scenario, type Stage } from "../harness/scenario.ts";
import type { Peer } from "../harness/server.ts";
import { until } from "../harness/wait.ts";

/** Starts a session on `server`, while `other` is down. Both are up afterwards. */
async function liveWithSpare({ client, server, other, open }: Stage): Promise<Peer> {
  other.isDown = true;
  await open({ urls: [other.url, server.url] });
  const peer = (await server.accept()).snapshot();
  await client.ready();
  other.isDown = false;
  return peer;
}

function refuseToken(peer: Peer, code: number): void {
  peer.say(refusal({}, "token"));
  peer.close(code);
}

scenario("the session moves to another address when its server crashes", async (stage) => {
  await liveWithSpare(stage);
  stage.server.isDown = true;
  stage.server.dropAll();
  (await stage.other.accept()).resume(10);
});

scenario("a server that stops responding is left within seconds", async (stage) => {
  (await liveWithSpare(stage)).freeze();
  const sent = stage.client.send(DIRECT, "hello");
  const peer = (await stage.other.accept()).resume(10);
  peer.say(stored(await peer.next("send"), 1));
  assert.equal((await sent).cseq, 1);
});

scenario("the address in a goaway serves one attempt", async ({ server, other, live }) => {
  (await live()).say({ t: "goaway", after_ms: 0, url: other.url, why: "drain" });
  (await other.accept()).drop();
  (await server.accept()).resume(10);
});

scenario("an idle client sends heartbeats", async ({ client, server, open }) => {
  await open();
  const peer = await server.accept();
  peer.say(welcome({ resumed: false, why: "new", hb_ms: 1000 }), { t: "snap", at: 0, convs: [], next: null }, { t: "live", u: 0 });
  await client.ready();
  await until("a heartbeat", () => server.received.find(({ t }) => t === undefined));
});

for (const code of [4201, 4403]) {
  scenario(`a resume token that is refused with ${code} is replaced from the provider`, async ({ server, live }) => {
    (await live()).close(4000);
    refuseToken(await server.accept(), code);
    assert.equal((await server.accept()).resume(10).hello.tok, "second");
  });
}

scenario("a fresh token that is invalid stops the client", async ({ client, server, open }) => {
  await open();
  refuseToken(await server.accept(), 4403);
  await client.expectStop("token");
});

scenario("a fixed token that has expired stops the client", async ({ client, server, open }) => {
  await open({ tokens: "fixed" });
  refuseToken(await server.accept(), 4201);
  await client.expectStop("token");
});

scenario("the outbox is not sent with another user's token", async ({ client, server, open }) => {
  await open();
  await client.queue("user:bob", "from alice");
  const peer = await server.accept();
  peer.say(welcome({ resumed: false, why: "new", user: "carol" }), { t: "snap", at: 0, convs: [], next: null }, { t: "live", u: 0 });
  await client.expectStop("token");
  assert.deepEqual(peer.inbox, []);
});
