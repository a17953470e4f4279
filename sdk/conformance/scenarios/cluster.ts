/** The clients against real processes. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { after } from "node:test";
import { type Cluster, realCluster } from "../harness/cluster.ts";
import { scenario, type Stage } from "../harness/scenario.ts";
import { sendAs } from "../harness/sender.ts";

const CATCH_UP_EVENTS = 10_000;
const CATCH_UP_SENDERS = 10;
/** The first round runs in a new process. More rounds show what a JIT compiler makes of it. */
const CATCH_UP_ROUNDS = Number(process.env.CATCH_UP_ROUNDS ?? 1);

let started: Promise<Cluster> | undefined;
after(async () => (await started)?.stop());

/** Opens the client of a user whom no other scenario has. */
async function signIn({ client, open }: Stage) {
  started ??= realCluster();
  const cluster = await started;
  const user = `user-${randomUUID()}`;
  const options = { urls: cluster.urls, user, tokens: await cluster.token(user) };
  await open(options);
  await client.ready();
  return { cluster, user, options };
}

scenario("a real cluster applies the commands of a group", async (stage) => {
  const { client } = stage;
  const { user } = await signIn(stage);
  const conv = await client.command<string>({ t: "mk", name: "Crew", users: ["bob", "carol"] });
  for (const body of ["one", "two"]) await client.send(conv, body);
  const changes = [
    { t: "edit", cseq: 1, body: "uno" },
    { t: "del", cseq: 2 },
    { t: "pin", cseq: 1, on: true },
    { t: "add", users: ["dave"] },
    { t: "remove", users: ["carol"] },
    { t: "role", user: "bob", role: "admin" },
  ];
  for (const change of changes) await client.command({ ...change, conv });
  await client.expectBodies(conv, ["uno", null]);
  assert.deepEqual(await client.command({ t: "pins", conv }), [1]);
  assert.deepEqual((await client.command<string[]>({ t: "members", conv })).sort(), ["bob:admin", "dave:member", `${user}:owner`]);
  await assert.rejects(client.command({ t: "edit", conv, cseq: 3, body: "none" }), { reason: "not_found" });
});

scenario(`a client catches up on ${CATCH_UP_EVENTS} events`, async (stage) => {
  const { client, t } = stage;
  const { cluster, user, options } = await signIn(stage);
  const folders = Array.from({ length: CATCH_UP_ROUNDS }, (_, round) => join(stage.folder, `device-${round}`));
  for (const folder of folders) {
    await client.close();
    await stage.open({ ...options, folder });
    await client.ready();
  }
  await client.close();
  await client.kill();
  // Each conversation also has its `conv` event.
  const bodies = Array.from({ length: CATCH_UP_EVENTS / CATCH_UP_SENDERS - 1 }, (_, at) => `${at} `.padEnd(100, "x"));
  const convs = await Promise.all(Array.from({ length: CATCH_UP_SENDERS }, (_, at) => sendAs(cluster, `${user}-${at}`, user, bodies)));
  // Starts the process, whose time does not count.
  await client.start();
  const times: number[] = [];
  // A follower adds a delay to each window, which would make the time depend on the client's choice of an address.
  const urls = [await cluster.leaderUrl()];
  for (const folder of folders) {
    const start = performance.now();
    await stage.open({ ...options, urls, folder });
    await client.ready();
    times.push(Math.round(performance.now() - start));
    // A snapshot would have only the last 15.
    for (const conv of convs) assert.deepEqual((await client.messages(conv)).slice(-50).map(({ body }) => body), bodies.slice(-50));
    await client.close();
  }
  t.diagnostic(`from open to live, in ms: ${times.join(" ")}`);
});

scenario("each message is stored once and in order while the leader crashes", async (stage) => {
  const { client } = stage;
  const { cluster } = await signIn(stage);
  const bodies = Array.from({ length: 40 }, (_, at) => `message ${at}`);
  const { conv } = await client.send("user:bob", "first");
  const killed = cluster.killLeader();
  for (const body of bodies.slice(0, 20)) await client.queue(conv, body);
  await killed;
  for (const body of bodies.slice(20)) await client.queue(conv, body);
  assert.equal((await client.send(conv, "last")).cseq, 42);
  await client.expectBodies(conv, ["first", ...bodies, "last"]);
  await cluster.healed();
});
