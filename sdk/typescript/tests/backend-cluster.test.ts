/** The backend SDK on a local cluster: every route, compared with the OpenAPI document, and what a client sees of it. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { openClient } from "../client/index.ts";
import { Conflict, type ListFilters, NotFound, type ReportFilter, type Rules, type ServerClient, signToken } from "../server/index.ts";
import { address, apiUrl, backend, name, skip, tokenKey } from "./cluster.ts";
import { connect } from "./connect.ts";
import { until } from "./until.ts";

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
}

/** A user's list follows a change a moment later. */
async function eventually<T>(read: () => Promise<T>, expected: T): Promise<void> {
  for (const deadline = Date.now() + 15_000; Date.now() < deadline && !isDeepStrictEqual(await read(), expected); ) await sleep(50);
  assert.deepEqual(await read(), expected);
}

/** Runs a command that only a client has. */
async function asClient(user: string, command: object): Promise<void> {
  const request = { method: "POST", headers: { Authorization: `Bearer ${signToken(await tokenKey(), user)}` }, body: JSON.stringify({ cmds: [{ id: 1, ...command }] }) };
  assert.deepEqual(await (await fetch(`http://${await address()}/v1/cmd?dev=tests`, request)).json(), { frames: [{ t: "ok", id: 1 }] });
}

async function useConversations(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const { conv } = await chat.createGroup({ name: "Order", users: [bob], owner: alice, key: `../${alice}` });
  await chat.updateGroup(conv, { data: [2] });
  await chat.addMembers(conv, ["carol", "dave"]);
  await chat.removeMembers(conv, ["dave"]);
  await chat.leave(conv, "carol");
  await chat.setRole(conv, bob, "admin");
  await chat.setRestrictions(conv, { frozen: true });
  const { data, frozen } = await chat.getGroup(`../${alice}`);
  assert.deepEqual([data, frozen], [[2], true]);
  assert.deepEqual((await all(chat.iterMembers(conv))).map(({ role }) => role).sort(), ["admin", "owner"]);

  const send = (body: string) => chat.send({ from: alice, to: { conv }, body }, { idempotencyKey: "k" });
  assert.deepEqual([(await send("one")).dup, (await send("one")).dup], [undefined, true]);
  await assert.rejects(send("other"), Conflict);
  assert.deepEqual(await chat.editMessage(conv, 1, "uno"), { rev: 1 });
  await chat.addReaction(conv, 1, "..", bob);
  assert.deepEqual((await chat.getMessage(conv, 1)).reacts, { "..": [bob] });
  await chat.removeReaction(conv, 1, "..", bob);
  await chat.pin(conv, 1);
  assert.deepEqual(await chat.listPins(conv), { pins: [1] });
  await chat.unpin(conv, 1);
  await chat.markRead(conv, bob, 1);
  assert.deepEqual((await all(chat.iterMessages(conv))).map(({ body }) => body), ["uno"]);
  await chat.deleteMessage(conv, 1);
  assert.equal((await all(chat.iterEvents(conv)))[0]?.type, "dev.chatcells.group.created");
  await chat.deleteGroup(conv);
  await assert.rejects(chat.getConversation(conv), NotFound);
}

async function useEvents(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const { conv } = await chat.openDirect(alice, bob);
  assert.deepEqual(await chat.importMessages({ users: [alice, bob], after: 0, msgs: [{ from: bob, ts: Date.now() - 1000, body: "old" }] }), { conv, head: 1 });
  assert.deepEqual((await chat.listSubscriptions()).subscriptions.map(({ name }) => name), ["tests"]);
  for (const on of ["pin", "unpin"] as const) await chat[on](conv, 1);
  // With one event in a batch, the second event follows an acknowledgement.
  for await (const event of chat.consume("tests", { limit: 1 })) {
    if (event.type === "dev.chatcells.pin.changed" && event.subject === conv && !event.data.on) break;
  }
}

async function useUsers(chat: ServerClient, alice: string): Promise<void> {
  await chat.setProfile(alice, { name: "Alice" });
  for (const user of [".", "..", "a/b", "%2E"]) assert.equal((await chat.getProfile(user)).user, user);
  await chat.send({ from: alice, to: { user: alice }, body: "note" });
  assert.ok((await all(chat.iterConversations(alice))).some((conversation) => conversation.with === alice));
  assert.deepEqual(await chat.getUnread(alice), { unread: 0 });
  assert.ok((await chat.createToken(alice)).exp > Date.now());
  assert.ok((await chat.revokeTokens(alice)).valid_from > 0);
  await chat.ban(alice);
  assert.equal((await chat.getBan(alice)).banned, true);
  await chat.unban(alice);
  assert.deepEqual(await chat.getBan(alice), { banned: false });
  assert.match(JSON.stringify(await all(chat.exportUser(alice))), /"Alice"/);
  assert.equal((await chat.eraseUser(alice)).state, "running");
  assert.notEqual((await chat.getErasure(alice)).state, "none");
}

async function useFilesAndSearch(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const content = Buffer.concat([Buffer.from("GIF89a"), Buffer.alloc(700_000, "bytes")]);
  const image = await chat.uploadFile({ from: alice, to: { user: bob }, name: "ü.gif", content: new Blob([content]) });
  assert.deepEqual([image.type, image.sha256], ["image/gif", createHash("sha256").update(content).digest("hex")]);
  const { conv, file } = image;
  await chat.send({ from: alice, to: { user: bob }, body: { text: "Grüße & more", mentions: [bob] }, files: [file] });
  assert.equal((await chat.getFile(conv, file)).name, "ü.gif");
  for (const start of [0, 600_000]) assert.ok(Buffer.concat(await all(chat.downloadFile(conv, file, { start }))).equals(content.subarray(start)));

  for (const body of ["GRÜßE back", "other"]) await chat.send({ from: bob, to: { conv }, body, re: 1 });
  const found = async (messages: AsyncIterable<{ cseq: number }>) => (await all(messages)).map(({ cseq }) => cseq);
  assert.deepEqual(await found(chat.iterSearchConversation(conv, { re: 1 })), [3, 2]);
  assert.deepEqual(await found(chat.iterSearchUser(bob, { q: "grüße" })), [2, 1]);
  assert.deepEqual(await found(chat.iterSearchUser(bob, { q: "&", from: alice, mentions: bob })), [1]);

  await chat.deleteMessage(conv, 1);
  await assert.rejects(all(chat.downloadFile(conv, file)), NotFound);
}

async function useTagsAndFilters(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const [tag, other] = [name("ü&tag"), name("other")];
  const { conv: group } = await chat.createGroup({ name: "Tagged", users: [alice, bob], tags: [tag] });
  const { conv: direct } = await chat.send({ from: bob, to: { user: alice }, body: "hi" });
  await chat.setTags(direct, [tag]);
  await chat.updateGroup(group, { tags: [other, tag] });
  assert.deepEqual((await chat.getConversation(group)).tags?.sort(), [other, tag]);
  assert.deepEqual((await all(chat.iterFindConversations({ tag }))).map(({ conv }) => conv).sort(), [group, direct].sort());

  const listed = async (filters: ListFilters) => (await all(chat.iterConversations(alice, filters))).map(({ conv }) => conv);
  await asClient(alice, { t: "set", conv: group, archived: true });
  for (const filters of [{ tag: other }, { archived: true }, { kind: "group" }] as const) await eventually(() => listed(filters), [group]);
  for (const filters of [{ unread: true }, { archived: false }, { tag, kind: "direct" }] as const) await eventually(() => listed(filters), [direct]);
  assert.equal((await chat.listConversations(alice, { tag })).unread, 1);
}

async function useSummariesAndReceipts(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const { conv } = await chat.createGroup({ name: "Team", users: [bob], owner: alice, key: alice });
  await chat.send({ from: alice, to: { conv }, body: { text: "look", mentions: [bob] } });
  await chat.updateGroup(conv, { name: "Crew" });
  await chat.send({ from: alice, to: { conv }, body: "well?", re: 1 });
  const { msgs, notices } = await chat.listMessages(conv);
  assert.deepEqual([msgs.map(({ replies }) => replies), notices?.map((notice) => notice.k === "rename" && [notice.after, notice.name])], [[1, undefined], [[1, "Crew"]]]);

  await asClient(bob, { t: "set", conv, marked: true, notify: "none" });
  await chat.setRestrictions(conv, { frozen: true, silenced: [bob] });
  const summaries = async () => (await all(chat.iterConversations(bob))).map((one) => [one.mentions, one.marked, one.notify, one.role, one.frozen, one.silenced, one.key]);
  await eventually(summaries, [[1, true, "none", "member", true, true, alice]]);

  await chat.markRead(conv, bob, 1);
  assert.deepEqual(Object.fromEntries((await all(chat.iterReceipts(conv, 1))).map(({ user, read }) => [user, read])), { [alice]: 2, [bob]: 1 });
  assert.deepEqual((await chat.listReceipts(conv, 2)).receipts, [{ user: alice, read: 2, dlvd: 2 }]);
  await asClient(bob, { t: "block", user: alice });
  await eventually(() => all(chat.iterBlocks(bob)), [alice]);
}

async function useKeysAndRules(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const { conv } = await chat.openDirect(alice, bob, { key: "bicycle", data: { price: 250 }, tags: ["selling"], rules: { slow_ms: 1000 } });
  assert.deepEqual(await chat.openDirect(bob, alice, { key: "bicycle", data: "ignored" }), { conv });
  assert.notEqual((await chat.openDirect(alice, bob)).conv, conv);
  await chat.send({ from: alice, to: { conv }, body: "hi", push: false });
  const rows = async () => (await all(chat.iterConversations(bob))).map((one) => [one.with, one.other, one.key, one.data, one.rules?.slow_ms]);
  await eventually(rows, [[undefined, alice, "bicycle", { price: 250 }, 1000]]);
  await chat.updateConversation(conv, { data: { price: 200 } });
  const event = (await all(chat.iterEvents(conv))).at(-1);
  assert.ok(event?.type === "dev.chatcells.conversation.updated");
  assert.deepEqual([event.data.key, event.data.data, event.data.tags, event.data.rules.slow_ms], ["bicycle", { price: 200 }, ["selling"], 1000]);

  const { conv: room } = await chat.createGroup({ name: "News", users: [], owner: alice, rules: { send: "admin" } });
  await chat.updateConversation(room, { rules: { join: "open" } });
  const rules: Rules = { send: "admin", add: "admin", leave: true, members: "member", history: "join", join: "open", slow_ms: 0, edit: true, delete: true, timer: true, keep_days: 0 };
  assert.deepEqual((await chat.getConversation(room)).rules, rules);
}

async function useStreamsAndMeta(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const stream = await chat.openStream({ from: alice, to: { user: bob } });
  const { conv, cseq } = stream.sent;
  await stream.write("See ü.example");
  await chat.sendSignal(conv, alice, { step: "done" });
  assert.equal((await chat.getMessage(conv, cseq)).streaming, true);
  const { rev } = await stream.finish();
  assert.equal(await chat.sendDelta(conv, cseq, { at: 0, text: "late" }).catch((error) => error instanceof Conflict && error.problem.at), undefined);
  assert.deepEqual(await chat.setMeta(conv, cseq, { title: "Example" }, { rev }), { rev });
  await assert.rejects(chat.setMeta(conv, cseq, "stale", { rev: 0 }), Conflict);
  const { body, meta, streaming } = await chat.getMessage(conv, cseq);
  assert.deepEqual([body, meta, streaming], [{ text: "See ü.example" }, { title: "Example" }, undefined]);
  await chat.setMeta(conv, cseq, null);
  assert.equal((await chat.getMessage(conv, cseq)).meta, undefined);
}

async function useModeration(chat: ServerClient, alice: string, bob: string): Promise<void> {
  const { conv, file } = await chat.uploadFile({ from: alice, to: { user: bob }, name: "proof", content: Buffer.from("evidence") });
  await chat.send({ from: alice, to: { conv }, body: "rude", files: [file] });
  await asClient(bob, { t: "report", conv, cseq: 1, reason: "abuse", comment: "Look" });
  await chat.deleteMessage(conv, 1);
  const reports = async (filter?: ReportFilter) => (await all(chat.iterReports(filter))).filter((report) => report.conv === conv);
  const [report] = await reports();
  assert.ok(report);
  assert.deepEqual([report.by, report.comment, report.msg.body, report.files?.[0]?.name], [bob, "Look", "rude", "proof"]);
  assert.equal(Buffer.concat(await all(chat.downloadReportFile(report.id, file))).toString(), "evidence");
  await chat.resolveReport(report.id, { note: "Deleted" });
  assert.deepEqual([await reports(), (await reports({ state: "resolved" })).map(({ note }) => note)], [[], ["Deleted"]]);

  const silenced = async () => (await all(chat.iterConversations(alice))).map((one) => one.silenced);
  const later = Date.now() + 600_000;
  await chat.silence(conv, alice, { until: later });
  await eventually(silenced, [true]);
  await chat.unsilence(conv, alice);
  await eventually(silenced, [undefined]);
  await chat.ban(alice, { until: later });
  assert.deepEqual((await all(chat.iterBans())).filter(({ user }) => user === alice), [{ user: alice, until: later }]);
}

async function useBulkProfilesAndCells(chat: ServerClient): Promise<void> {
  const profiles = Array.from({ length: 100 }, (_, at) => ({ user: name(" &+,ü"), name: `User ${at}` }));
  const stored = profiles.map((profile) => ({ ...profile, rev: 1 }));
  assert.deepEqual(await chat.setProfiles(profiles), { profiles: stored });
  assert.deepEqual(await chat.getProfiles(profiles.map(({ user }) => user).reverse()), { profiles: stored.reverse() });
  const { cells } = await chat.listCells();
  assert.deepEqual(cells.map(({ cell }) => cell), ["c0", "c1"]);
  assert.ok(Math.abs(cells.reduce((sum, { load }) => sum + (load?.share ?? 0), 0) - 1) < 0.001);
}

test("the SDK uses every route of the OpenAPI document, with an idempotency key where it takes one", { skip }, async () => {
  const [chat, alice, bob] = [await backend(), name("a/lice"), name("bob")];
  const requests: ClientRequest[] = [];
  const record = (message: unknown) => requests.push((message as { request: ClientRequest }).request);
  subscribe("http.client.request.start", record);
  await useConversations(chat, alice, bob);
  await useEvents(chat, alice, bob);
  await useUsers(chat, alice);
  await useFilesAndSearch(chat, name("carol"), name("dave"));
  await useTagsAndFilters(chat, name("erin"), name("frank"));
  await useSummariesAndReceipts(chat, name("grace"), name("heidi"));
  for (const use of [useKeysAndRules, useStreamsAndMeta, useModeration]) await use(chat, name("ivan"), name("judy"));
  await useBulkProfilesAndCells(chat);
  unsubscribe("http.client.request.start", record);

  type Paths = Record<string, Record<string, { parameters?: { name: string }[] }>>;
  const { "/v1/openapi.json": _, ...paths }: Paths = (await (await fetch(`${await apiUrl()}/v1/openapi.json`)).json()).paths;
  const documented = Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, { parameters = [] }]) => `${method} ${path} ${parameters.some(({ name }) => name === "Idempotency-Key")}`),
  );
  const template = (path: string) => Object.keys(paths).find((one) => new RegExp(`^${one.replace(/\{\w+\}/g, "[^/?]+")}(\\?|$)`).test(path));
  // Signed URLs are opaque, and are the only requests without the key.
  const used = requests.filter((request) => request.hasHeader("Authorization")).map((request) => `${request.method.toLowerCase()} ${template(request.path)} ${request.hasHeader("Idempotency-Key")}`);
  assert.deepEqual([...new Set(used)].sort(), documented.sort());
});

test("a client sees profiles, group data and system messages, and can report", { skip }, async (t) => {
  const [server, alice, bob] = [await backend(), name("alice"), name("bob")];
  const chat = await connect(t, alice);
  await server.setProfile(bob, { name: "Bob", data: { seller: true } });
  const users = Array.from({ length: 60 }, (_, at) => (at === 55 ? bob : `nobody-${at}`));
  assert.deepEqual(await chat.profiles(users), users.map((user) => (user === bob ? { user, rev: 1, name: "Bob", data: { seller: true } } : { user, rev: 0 })));

  const { conv } = await server.createGroup({ name: "Order", users: [alice, bob], data: { order: 1 } });
  await server.send({ from: bob, to: { conv }, body: "spam" });
  await server.send({ from: alice, to: { conv }, body: "Paid", system: true });
  await until(chat, "both messages have arrived", () => chat.messages(conv).length === 2);
  assert.deepEqual([chat.conversation(conv)?.data, chat.messages(conv).map(({ system }) => system)], [{ order: 1 }, [undefined, true]]);
  assert.equal(chat.unread, (await server.getUnread(alice)).unread);
  await chat.report(conv, 1, "spam");
  const report = (await all(server.iterEvents(conv))).at(-1);
  assert.deepEqual(report?.type === "dev.chatcells.message.reported" && [report.data.by, report.data.reason], [alice, "spam"]);
});

test("imported history reaches a connected client as read, and live messages follow it", { skip }, async (t) => {
  const [server, alice, bob] = [await backend(), name("alice"), name("bob")];
  const [chat, incoming, to] = [await connect(t, alice), [] as unknown[], `user:${bob}`];
  chat.listen((update) => update.kind === "incoming" && incoming.push(update.message.body));
  await chat.ready();
  const ts = Date.now() - 60_000;
  for (const after of [0, 2]) {
    await server.importMessages({ users: [alice, bob], after, msgs: [alice, bob].map((from, at) => ({ from, ts, body: after + at + 1 })) });
    await until(chat, "the batch has arrived", () => chat.messages(to).length === after + 2);
  }
  await server.send({ from: bob, to: { user: alice }, body: 5 });
  await until(chat, "the live message has arrived", () => incoming.includes(5));
  assert.deepEqual([chat.messages(to).map(({ body }) => body), incoming, chat.unread], [[1, 2, 3, 4, 5], [5], 1]);
});

for (const transport of ["websocket", "stream", "poll"] as const) {
  test(`a ban stops a client, and refuses a new one: ${transport}`, { skip }, async (t) => {
    const [server, user] = [await backend(), name("mallory")];
    const options = { token: signToken(await tokenKey(), user), urls: [`http://${await address()}`], transport };
    const chat = await openClient(options);
    t.after(() => chat.close());
    await chat.ready();
    await server.ban(user);
    await until(chat, "it has stopped", () => chat.connection.state === "stopped");
    const again = await openClient(options);
    t.after(() => again.close());
    await assert.rejects(again.ready(), /banned/);
    assert.deepEqual([chat.banned, again.banned], [true, true]);
  });
}
