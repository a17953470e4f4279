/** The backend SDK on a cluster of its own, which calls a before-send hook and a push webhook, and whose only replica is killed. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { Conflict, type HookRequest, ServerClient, signToken, type Verdict, Verifier } from "../server/index.ts";
import { skip } from "./cluster.ts";
import { startCluster } from "./local-cluster.mjs";

const SECRET = `whsec_${"c2VjcmV0".repeat(4)}`;
const { CHATCTL: chatctl = "" } = process.env;

function verdict(call: HookRequest): Verdict {
  switch (call.type) {
    case "send":
      return { action: "allow", push: { title: `About ${call.conversation.key}`, data: call.conversation.data } };
    case "react":
      return { action: "reject", reason: `${call.key} on ${call.cseq}` };
    case "rename":
      return { action: "reject", reason: `${call.name} in ${call.conversation.tags}` };
    case "upload":
      return { action: "reject", reason: `${call.name} of ${call.size}` };
    default:
      return { action: "reject", reason: `${call.type} by ${call.from}` };
  }
}

test("the backend SDK with a hook, pushes and a failover", { skip }, async (t) => {
  const received = new EventEmitter();
  const backend = http.createServer(async (request, response) => {
    const body = await buffer(request);
    if (request.url === "/push") {
      received.emit("push", JSON.parse(body.toString()));
      return response.end();
    }
    const call = new Verifier(SECRET).hook(body, request.headers);
    received.emit(call.type, call);
    return response.end(JSON.stringify(verdict(call)));
  });
  await once(backend.listen(0, "127.0.0.1"), "listening");
  t.after(() => backend.close().closeAllConnections());
  const url = `http://127.0.0.1:${(backend.address() as AddressInfo).port}`;
  const folder = await mkdtemp(join(tmpdir(), "chatcells-callbacks-"));
  t.after(() => rm(folder, { recursive: true }));
  await writeFile(`${folder}/signing.key`, SECRET);
  await writeFile(`${folder}/push.json`, JSON.stringify({ webhook: { url: `${url}/push`, secret: SECRET } }));
  const beforeSend = { url, signing: { file: `${folder}/signing.key` }, timeoutMs: 5000, types: ["send", "react", "rename", "upload", "signal", "join"] };
  const { data, stop } = await startCluster(chatctl, JSON.stringify({ replicas: 1, beforeSend }), ["--push", `${folder}/push.json`]);
  t.after(stop);

  const ctl = (...args: string[]) => execFileSync(chatctl, [...args, "--data", data], { encoding: "utf8" });
  const replica: { api: string; client: string; pid: number } = JSON.parse(ctl("status", "-o", "json")).cells[0].replicas[0];
  const chat = new ServerClient({ url: replica.api, key: ctl("keys", "create", "tests"), retries: 10 });
  const tokenKey = await readFile(`${data}/token.key`, "utf8");
  const run = async (user: string, command: object): Promise<{ t: string; msg?: string } | undefined> => {
    const request = { method: "POST", headers: { Authorization: `Bearer ${signToken(tokenKey, user)}` }, body: JSON.stringify({ cmds: [command] }) };
    return (await (await fetch(`http://${replica.client}/v1/cmd?dev=tests`, request)).json()).frames[0];
  };
  const ask = (user: string, command: object) => run(user, { id: 1, mid: randomUUID(), ...command });
  const { conv } = await chat.createGroup({ name: "Room", users: ["bob"], owner: "alice", key: "room", tags: ["public"], data: [1], rules: { join: "open" } });

  await t.test("a verdict overrides the push", async () => {
    await ask("bob", { t: "push.reg", provider: "webhook", token: "phone", text: true });
    const pushed = once(received, "push");
    assert.equal((await ask("alice", { t: "send", to: { conv }, body: "hi" }))?.t, "ok");
    const [push] = await pushed;
    assert.deepEqual([push.text.title, push.key, push.data], ["About room", "room", [1]]);
  });

  await t.test("each type of call has its fields", async () => {
    assert.equal((await ask("bob", { t: "react", conv, cseq: 1, key: "555", on: true }))?.msg, "555 on 1");
    assert.equal((await ask("alice", { t: "rename", conv, name: "555" }))?.msg, "555 in public");
    assert.equal((await ask("bob", { t: "upload", to: { conv }, name: "555", size: 3 }))?.msg, "555 of 3");
    assert.equal((await ask("carol", { t: "join", conv }))?.msg, "join by carol");
    const signalled = once(received, "signal");
    await run("bob", { t: "signal", conv, data: 555 });
    assert.equal((await signalled)[0].data, 555);
  });

  await t.test("a stream resends what the leader has lost", async () => {
    const stream = await chat.openStream({ from: "alice", to: { conv } });
    const { cseq } = stream.sent;
    await stream.write("Grüße ");
    process.kill(replica.pid, "SIGKILL");
    /** Only the answer to a gap shows how much the leader has. */
    const held = () => chat.sendDelta(conv, cseq, { at: 1000, text: "x" }).catch((error) => error instanceof Conflict && error.problem.at);
    assert.equal(await held(), 0);
    assert.ok(await stream.write("aus Köln"));
    assert.equal(await held(), Buffer.byteLength("Grüße aus Köln"));
    await stream.finish();
    assert.deepEqual((await chat.getMessage(conv, cseq)).body, { text: "Grüße aus Köln" });
  });
});
