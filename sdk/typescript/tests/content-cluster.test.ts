/** Files, search, threads and mentions against a real cluster. */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { test } from "node:test";
import { bodyFiles, openClient } from "../client/index.ts";
import { address, name, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";
import { until } from "./until.ts";
import { wayTo } from "./way.ts";

test("a file reaches its recipient, and is gone with its message", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [alice, bob] = await Promise.all([connect(t, a), connect(t, b)]);
  const data = randomBytes(700_000);
  const file = await alice.upload(`user:${b}`, data, { name: "größe.bin" });
  assert.equal(file.sha256, createHash("sha256").update(data).digest("hex"));
  const { conv, cseq } = await alice.sendAndWait(`user:${b}`, { files: [{ id: file.id, name: file.name }] }, { files: [file.id] });
  await until(bob, "the message", () => bob.messages(conv).length > 0);

  const { url, ...info } = await bob.download(conv, bodyFiles(bob.messages(conv)[0]?.body)[0]?.id ?? "");
  assert.deepEqual([info.name, info.size, info.type], ["größe.bin", data.length, "application/octet-stream"]);
  assert.ok(data.equals(Buffer.from(await (await fetch(url)).arrayBuffer())));
  await alice.delete(conv, cseq);
  await assert.rejects(bob.download(conv, file.id), { code: 404 });
});

test("search finds text, replies and mentions, page by page", { skip }, async (t) => {
  const [a, b] = [name("alice"), name("bob")];
  const [alice, bob] = await Promise.all([connect(t, a), connect(t, b)]);
  const { conv } = await alice.sendAndWait(`user:${b}`, "Lunch at noon?");
  await alice.sendAndWait(conv, { text: "LUNCH is on me", mentions: [b] }, { re: 1 });
  await alice.sendAndWait(conv, "or dinner", { re: 1 });
  await until(bob, "the messages", () => bob.messages(conv).length === 3);
  const numbers = (messages: readonly { cseq: number }[]) => messages.map(({ cseq }) => cseq);

  const first = await bob.search({ q: "lunch", limit: 1 });
  const second = await bob.search({ q: "lunch", limit: 1, cursor: first.next ?? "" });
  assert.deepEqual([numbers(first.messages), numbers(second.messages)], [[2], [1]]);
  assert.deepEqual(numbers(await bob.thread(conv, 1)), [2, 3]);
  assert.deepEqual(numbers((await bob.search({ mentions: b })).messages), [2]);
  assert.deepEqual(numbers((await bob.history(conv, { after: 1 })).messages), [2, 3]);
  await assert.rejects(bob.search({}), { code: 400 });
});

test("messages and files continue through another gateway when the configured one is gone", { skip }, async (t) => {
  const [user, other] = [name("alice"), await address(1)];
  const way = await wayTo(await address());
  t.after(() => way.end());
  const alice = await openClient({ token: await token(user), urls: [`http://${way.address}`], fallbackUrls: () => [`http://${other}`] });
  t.after(() => alice.close());
  await alice.ready();
  way.isClosed = true;
  way.cut();
  const { id, conv } = await alice.upload(`user:${user}`, new Blob(["note"]));
  await alice.sendAndWait(`user:${user}`, "note", { files: [id] });
  assert.equal(new URL((await alice.download(conv, id)).url).host, other);
});
