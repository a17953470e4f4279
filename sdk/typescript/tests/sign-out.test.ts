/** A sign-out, a revocation and a ban remove the user from the device. An expired or invalid token does not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ChatClient, openClient, type Store } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { BOB } from "./bench.ts";
import { address, backend, name, skip, token } from "./cluster.ts";
import { ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

const BUSY = { t: "err", code: 503, name: "unavailable", temp: true, retry_ms: 60_000 };
const REVOKED = { t: "err", code: 401, name: "token", temp: false, msg: "the token was revoked: it was issued before the revocation" };
const BANNED = { t: "err", code: 403, name: "banned", temp: false, msg: "this user is banned" };

/** It stores no message. */
function busyServer(): ScriptedServer {
  const server = new ScriptedServer();
  server.respond = ({ t }) => (t === "send" ? BUSY : undefined);
  return server;
}

async function assertRemoved(client: ChatClient, store: Store): Promise<void> {
  assert.deepEqual([client.conversations(), client.messages(BOB), client.messages("user:bob"), client.unread], [[], [], [], 0]);
  await assert.rejects(client.send(BOB, "from a stranger"));
  assert.deepEqual([await store.list(""), client.messages(BOB)], [[], []]);
}

test("a sign-out removes the data and the push registrations of all tabs, and keeps other users' data", async (t) => {
  const store = memoryStore();
  const others: [string, unknown][] = [["/theme", "dark"], ["carol/0/o/1", { mid: "1" }]];
  await store.write([...others, ["/1/m/x/1", { body: "in a closed tab" }], ["/1/push", { t: "push.reg", provider: "fcm", token: "closed" }]]);
  const { client, server } = await scripted(t, new ScriptedServer(), store);
  await client.registerDevice({ provider: "fcm", token: "own" });
  server.commands.length = 0;
  assert.deepEqual(await client.signOut(), { discarded: 0, pushRemoved: true });
  assert.deepEqual(server.commands.map((command) => command.token ?? command.t), ["own", "closed", "push.unreg"]);
  assert.deepEqual([client.signedOut, client.connection.state, await store.list("")], ["user", "stopped", others]);
  await store.write(others.map(([key]) => [key, undefined]));
  await assertRemoved(client, store);
});

test("a sign-out discards unsent messages only on request", async (t) => {
  const store = memoryStore();
  await store.write([["/3/o/left", { n: 1, mid: "left", to: "user:bob", body: '"in a closed tab"', ts: 1 }]]);
  const { client } = await scripted(t, busyServer(), store);
  const sending = assert.rejects(client.sendAndWait(BOB, "unsent"), /discarded: the user has signed out/);
  assert.equal(await client.countUnsent(), 2);
  await assert.rejects(client.signOut({ timeoutMs: 0 }), { unsent: 2 });
  assert.deepEqual([client.signedOut, client.messages(BOB).length], [undefined, 3]);
  assert.equal((await client.signOut({ discardUnsent: true })).discarded, 2);
  await sending;
  await assertRemoved(client, store);
});

test("a sign-out without a server removes the data, including a write in progress, and reports the remaining registration", async () => {
  const memory = memoryStore();
  const write: Store["write"] = (changes) => new Promise((resolve) => setTimeout(resolve, 20)).then(() => memory.write(changes));
  const client = await openClient({ token: () => undefined, urls: ["ws://scripted.invalid"], webSocket: new ScriptedServer().webSocket, store: { ...memory, write } });
  const sending = client.send("user:bob", "unsent");
  assert.deepEqual(await client.signOut({ discardUnsent: true, timeoutMs: 10 }), { discarded: 1, pushRemoved: false });
  await sending;
  await assertRemoved(client, memory);
});

for (const [reason, frame] of [["revoked", REVOKED], ["banned", BANNED]] as const) {
  test(`a client that is ${reason} removes the data before the next client opens it, and reports the lost message`, async (t) => {
    const store = memoryStore();
    const { client, server } = await scripted(t, busyServer(), store);
    await client.send(BOB, "unsent");
    const seen: number[] = [];
    client.listen(() => seen.push(client.conversations().length));
    server.send(frame);
    const next = await openClient({ token: () => undefined, urls: ["ws://scripted.invalid"], webSocket: server.webSocket, store });
    await next.close();
    assert.deepEqual([client.signedOut, Math.max(...seen), next.conversations()], [reason, 0, []]);
    await assert.rejects(client.flush(), new RegExp(reason));
    await assertRemoved(client, store);
  });
}

test("an expired or invalid token removes nothing", async (t) => {
  const store = memoryStore();
  const { client, server } = await scripted(t, busyServer(), store);
  await client.send(BOB, "unsent");
  for (const msg of ["the token has expired", "the token is not valid for this cluster"]) server.send({ ...REVOKED, msg });
  assert.deepEqual([client.signedOut, await client.countUnsent(), (await store.list("/0/o/")).length], [undefined, 1, 1]);
  await client.signOut({ discardUnsent: true });
});

for (const transport of ["websocket", "stream", "poll"] as const) {
  test(`a revocation reaches a connected client and one that starts later: ${transport}`, { skip }, async (t) => {
    const [server, user] = [await backend(), name("hana")];
    const options = { token: await token(user), urls: [`http://${await address()}`], transport };
    const stores = [memoryStore(), memoryStore()] as const;
    const away = await openClient({ ...options, store: stores[0] });
    await away.sendAndWait("user:bob", "secret");
    await away.close();
    const connected = await openClient({ ...options, store: stores[1] });
    t.after(() => connected.close());
    await connected.ready();
    await server.revokeTokens(user);
    const back = await openClient({ ...options, store: stores[0] });
    t.after(() => back.close());
    for (const chat of [connected, back]) {
      await until(chat, "it is signed out", () => chat.signedOut === "revoked");
      await chat.close();
    }
    for (const store of stores) assert.deepEqual(await store.list(""), []);
  });
}
