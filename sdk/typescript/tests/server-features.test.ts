/** Pins, renames, cleared histories and the transfer of a group, against a real server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openClient } from "../client/index.ts";
import { memoryStore } from "../client/memory.ts";
import { address, name, skip, token } from "./cluster.ts";
import { connect } from "./connect.ts";
import { until } from "./until.ts";

test("a new cluster reports every feature", { skip }, async (t) => {
  const a = await connect(t, name("alice"));
  await until(a, "it is connected", () => a.connection.state === "live");
  assert.deepEqual(a.features, ["apps", "clear", "files", "pins", "profiles", "rename", "reports", "search", "views"]);
});

test("both users pin and unpin, and deleting a message unpins it", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const [there, here] = [`user:${bob}`, `user:${alice}`];
  const both = [[a, there], [b, here]] as const;
  for (const body of ["one", "two", "three"]) await a.send(there, body);
  for (const [chat, conv] of both) await until(chat, "all are there", () => chat.messages(conv).at(-1)?.cseq === 3);
  await Promise.all([a.pin(there, 3, true), a.pin(there, 1, true), b.pin(here, 2, true)]);
  for (const [chat, conv] of both) await until(chat, "all are pinned", () => chat.pinned(conv).join() === "1,2,3");
  await b.pin(here, 1, false);
  await a.delete(there, 3);
  for (const [chat, conv] of both) await until(chat, "one is left", () => chat.pinned(conv).join() === "2");
  await assert.rejects(a.pin(there, 4, true), { code: 404 });

  const phone = await connect(t, bob);
  await until(phone, "it knows the chat", () => phone.conversation(here)?.head === 3);
  assert.deepEqual(await phone.pins(here), [2]);
  assert.equal((await phone.loadMessage(here, 2))?.body, "two");
});

test("a device that was offline catches up on a pin, a rename and a clear", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const options = { token: () => token(bob), urls: [`ws://${await address()}`], store: memoryStore() };
  const before = await openClient(options);
  t.after(() => before.close());
  const group = await a.makeGroup("Team", [bob]);
  for (const body of ["one", "two"]) await a.send(group, body);
  for (const chat of [b, before]) await until(chat, "both are there", () => chat.messages(group).at(-1)?.cseq === 2);
  await before.close();

  await a.pin(group, 2, true);
  await a.rename(group, "Crew");
  await b.clear(group, 1);
  const after = await openClient(options);
  t.after(() => after.close());
  const state = () => [after.conversation(group)?.name, after.pinned(group), after.messages(group).map(({ body }) => body)].join(" ");
  await until(after, "it has caught up", () => state() === "Crew 2 two");
});

test("a cleared history is gone on a new device, and stays for the other user", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const [there, here] = [`user:${bob}`, `user:${alice}`];
  for (const body of ["one", "two"]) await a.send(there, body);
  for (const [chat, conv] of [[a, there], [b, here]] as const) await until(chat, "both are there", () => chat.messages(conv).at(-1)?.cseq === 2);
  await a.pin(there, 1, true);
  await b.clear(here, 1000);
  assert.deepEqual([b.messages(here), await b.pins(here)], [[], []]);
  await a.send(there, "three");
  const phone = await connect(t, bob);
  await until(phone, "the new message is there", () => phone.messages(here).at(-1)?.cseq === 3);
  await phone.loadOlder(here);
  assert.deepEqual(phone.messages(here).map(({ body }) => body), ["three"]);
  assert.equal(await phone.loadMessage(here, 1), undefined);
  assert.deepEqual([(await a.loadMessage(there, 1))?.body, await a.pins(there)], ["one", [1]]);
});

test("a member may neither rename nor pin until the owner transfers the group", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const group = await a.makeGroup("Team", [bob]);
  await a.send(group, "one");
  for (const chat of [a, b]) await until(chat, "it is there", () => chat.messages(group)[0]?.cseq === 1);
  await assert.rejects(b.rename(group, "Mine"), { code: 403 });
  await assert.rejects(b.pin(group, 1, true), { code: 403 });
  await assert.rejects(b.changeRole(group, bob, "owner"), { code: 403 });

  await a.changeRole(group, bob, "owner");
  await until(a, "alice is an admin", () => a.role(group) === "admin");
  await until(b, "bob is the owner", () => b.role(group) === "owner");
  const renames: unknown[] = [];
  a.listen((update) => update.kind === "renamed" && renames.push([update.name, update.by]));
  await b.rename(group, "Crew");
  await until(a, "it is renamed", () => a.conversation(group)?.name === "Crew" && renames.length > 0);
  assert.deepEqual(renames, [["Crew", bob]]);
});

test("a member of a large group follows its name and its pins", { skip }, async (t) => {
  const [alice, bob] = [name("alice"), name("bob")];
  const [a, b] = await Promise.all([connect(t, alice), connect(t, bob)]);
  const group = await a.makeGroup("Crowd", [bob, ...Array.from({ length: 255 }, (_, number) => name(`u${number}`))]);
  await a.send(group, "one");
  await until(b, "it is there", () => b.messages(group)[0]?.cseq === 1);
  assert.deepEqual(await b.pins(group), []);
  await a.pin(group, 1, true);
  for (const chat of [a, b]) await until(chat, "it is pinned", () => chat.pinned(group).join() === "1");
  await a.rename(group, "Everyone");
  for (const chat of [a, b]) await until(chat, "it is renamed", () => chat.conversation(group)?.name === "Everyone");
});
