/** Search, threads, body helpers, group notices and push registration, against a scripted server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bodyFiles, bodyMentions, bodyText, type Update } from "../client/index.ts";
import { authorOf } from "../ui/people.ts";
import { Bench, BOB, event, message, START, welcome } from "./bench.ts";
import { GROUP, ScriptedServer, scripted } from "./scripted.ts";
import { until } from "./until.ts";

test("a body's text is the body or its string field `text`", () => {
  const bodies = ["hi", { text: "hi" }, { text: 1 }, ["hi"], null, undefined, 7];
  assert.deepEqual(bodies.map(bodyText), ["hi", "hi", undefined, undefined, undefined, undefined, undefined]);
});

test("mentions are the first 64 strings, and files the first 10 entries with an ID and a name", () => {
  const users = Array.from({ length: 70 }, (_, at) => `user${at}`);
  assert.deepEqual(bodyMentions({ mentions: [1, null, ...users] }), users.slice(0, 64));
  const files = users.map((id) => ({ id, name: "a.png", width: 3 }));
  assert.deepEqual(bodyFiles({ files: [null, "x", { id: 1, name: "a" }, { id: "x" }, ...files] }), files.slice(0, 10));
  for (const body of ["text", null, { mentions: "bob", files: {} }]) assert.deepEqual([bodyMentions(body), bodyFiles(body)], [[], []]);
});

test("a search skips empty pages, and a thread collects all pages, oldest first", async (t) => {
  const { client, server } = await scripted(t);
  const pages: Record<string, object> = {
    first: { msgs: [], next: "b" },
    b: { msgs: [message(9, "bob", "nine"), message(7, "bob", "seven")], next: "c" },
    c: { msgs: [], next: "d" },
    d: { msgs: [message(3, "bob", "three")], next: null },
  };
  server.respond = ({ cursor = "first" }) => ({ t: "found", ...pages[cursor] });
  const { messages, next } = await client.search({ conv: "user:bob", q: "e", limit: 2 });
  assert.deepEqual([messages.map(({ conv, cseq }) => `${conv} ${cseq}`), next], [[`${BOB} 9`, `${BOB} 7`], "c"]);
  assert.deepEqual(server.commands.at(-1), { t: "search", conv: BOB, q: "e", cursor: "b", limit: 2, id: server.commands.at(-1)?.id });
  assert.deepEqual((await client.thread(BOB, 1)).map(({ body }) => body), ["three", "seven", "nine"]);
  assert.equal(server.commands.at(-1)?.re, 1);
  assert.equal(client.messages(BOB).length, 2, "results do not join the conversation's list");
  assert.deepEqual(await client.search({ conv: "user:stranger", q: "e" }), { messages: [], next: null });
});

test("an aborted search requests no further page", async (t) => {
  const { client, server } = await scripted(t);
  const controller = new AbortController();
  server.respond = () => {
    if (server.commands.length === 3) controller.abort();
    return { t: "found", msgs: [], next: "more" };
  };
  await assert.rejects(client.search({ q: "rare", signal: controller.signal }), { name: "AbortError" });
  await client.search({ conv: "user:stranger", q: "e" });
  assert.equal(server.commands.length, 3);
});

test("search and files fail at once on a cluster without these features", async (t) => {
  const { client, server } = await scripted(t, new ScriptedServer([]));
  server.respond = () => ({ t: "err", code: 503, name: "unavailable", temp: true, msg: "not enabled" });
  for (const call of [() => client.search({ q: "a" }), () => client.upload(BOB, new Uint8Array(1)), () => client.download(BOB, "f")]) {
    await assert.rejects(call, { code: 503, message: "not enabled" });
  }
  assert.equal(server.commands.length, 3);
});

test("history fetches a window without hidden messages, and a change outside the list is reported", async (t) => {
  const { client, server } = await scripted(t);
  const msgs = [message(40, "bob", "old"), message(41, "bob", undefined, { hidden: true, deleted: true })];
  server.respond = () => ({ t: "page", msgs, more_before: true, more_after: false });
  const { messages, more } = await client.history(BOB, { around: 40 }, 2);
  assert.deepEqual([messages.map(({ cseq }) => cseq), more, server.commands[0]?.around], [[40], true, 40]);

  const updates: Update[] = [];
  client.listen((update) => update.kind === "amended" && updates.push(update));
  server.send(event(11, "del", { cseq: 40, rev: 1 }), event(12, "hide", { cseq: 39 }));
  assert.deepEqual(updates, [40, 39].map((cseq) => ({ kind: "amended", conv: BOB, cseq })));
});

test("a device registers with a push hub", async (t) => {
  const { client, server } = await scripted(t);
  const registration = { provider: "onesignal", token: "subscription", text: true, quiet: { from: 1320, to: 420 } };
  await client.registerDevice(registration);
  assert.deepEqual(server.commands, [{ t: "push.reg", ...registration, id: server.commands[0]?.id }]);
});

test("changes of a group's members and name are kept through a restart", () => {
  const group = { conv: GROUP, kind: "group", name: "Team", members: 2, head: 0, read: 0 };
  const snapshot = (at: number) => [welcome({ resumed: false }), { t: "snap", at, convs: [group], next: null }, { t: "live", u: at }];
  const bench = new Bench();
  bench.hello();
  bench.say(
    ...snapshot(10),
    event(11, "member", { conv: GROUP, user: "ben", op: "add", role: "member", by: "anna", ts: START }),
    event(12, "msg", { ...message(1, "ben", "hi"), conv: GROUP }),
    event(13, "member", { conv: GROUP, user: "ben", op: "of a later release", by: "anna", ts: START }),
    event(14, "rename", { conv: GROUP, name: "Crew", ts: START + 5 }),
  );
  bench.save();
  const restarted = new Bench(bench.disk);
  assert.deepEqual(restarted.state.archive.notices.list(GROUP), [
    { kind: "member", user: "ben", op: "add", role: "member", by: "anna", ts: START, after: 0 },
    { kind: "renamed", name: "Crew", ts: START + 5, after: 1 },
  ]);
});

test("a stored message leaves the outbox if the removal from its group arrives before its ok", () => {
  const bench = new Bench();
  bench.live();
  bench.say(event(11, "conv", { conv: GROUP, kind: "group", members: 300, head: 0, read: 0 }));
  const mid = bench.write("last words", GROUP);
  const send = bench.save().find(({ t }) => t === "send");
  const entry = bench.disk.get(`o/${mid}`) as object;
  bench.say(event(12, "member", { conv: GROUP, user: "alice", op: "remove", by: "anna", ts: START }));
  bench.say({ t: "ok", id: send?.id, conv: GROUP, cseq: 1, ts: START });
  bench.save();
  assert.deepEqual([bench.state.outbox.all(), bench.disk.has(`o/${mid}`)], [[], false]);

  bench.disk.set(`o/${mid}`, { ...entry, cseq: 1 });
  assert.deepEqual(new Bench(bench.disk).state.outbox.all(), [], "an entry that an earlier release left is dropped too");
});

test("a message that was refused after the user left its group can be found and discarded", async (t) => {
  const { client, server } = await scripted(t);
  server.respond = () => ({ t: "err", code: 404, name: "not_found", temp: false, msg: "not a member" });
  server.send(event(11, "member", { conv: GROUP, user: "alice", op: "remove", by: "anna", ts: START }));
  const { mid = "" } = await client.send(GROUP, "too late");
  await until(client, "it has failed", () => client.failed().length > 0);
  assert.deepEqual(client.failed().map(({ conv, body, error }) => [conv, body, error]), [[GROUP, "too late", "not a member"]]);
  assert.deepEqual(client.notices(GROUP), []);
  await client.discard(GROUP, mid);
  assert.deepEqual(client.failed(), []);
});

test("the largest addition to a group leaves the earlier notices", () => {
  const bench = new Bench();
  bench.live();
  bench.say(event(11, "conv", { conv: GROUP, kind: "group", members: 1, head: 0, read: 0 }), event(12, "rename", { conv: GROUP, name: "Crew", ts: START }));
  bench.say(...Array.from({ length: 255 }, (_, at) => event(13 + at, "member", { conv: GROUP, user: `u${at}`, op: "add", by: "anna", ts: START })));
  const notices = bench.state.archive.notices.list(GROUP);
  assert.deepEqual([notices.length, notices[0]?.kind], [256, "renamed"]);
});

test("a search and a thread are incomplete if any of their pages is", async (t) => {
  const { client, server } = await scripted(t);
  const pages: Record<string, object> = {
    first: { msgs: [], next: "b", incomplete: true },
    b: { msgs: [message(9, "bob", "nine")], next: "c" },
    c: { msgs: [message(3, "bob", "three")], next: null },
  };
  server.respond = ({ cursor = "first" }) => ({ t: "found", ...pages[cursor] });
  const results = [await client.search({ q: "e" }), await client.search({ q: "e", cursor: "c" }), await client.thread(BOB, 1)];
  assert.deepEqual(results.map(({ incomplete }) => incomplete), [true, undefined, true]);
});

test("a lost message keeps its flag, and has no author", async (t) => {
  const { client, server } = await scripted(t);
  server.respond = () => ({ t: "page", msgs: [message(1, "(lost)", undefined, { deleted: true, system: true, lost: true }), message(2, "bob", "two")] });
  const { messages } = await client.history(BOB, { after: 0 });
  assert.deepEqual(messages.map((one) => [one.lost, authorOf(one)]), [[true, undefined], [undefined, "bob"]]);
});

test("short pages of hidden messages are continued up to the limit", async (t) => {
  const { client, server } = await scripted(t);
  server.respond = ({ before, after }) => {
    const first = before ? before - 2 : after + 1;
    return { t: "page", msgs: [first, first + 1].map((cseq) => message(cseq, "bob", undefined, { hidden: true })), more: true };
  };
  for (const at of [{ before: 20 }, { after: 20 }]) assert.deepEqual(await client.history(BOB, at, 4), { messages: [], more: true });
  assert.deepEqual(server.commands.map(({ before, after, limit }) => [before ?? after, limit]), [[20, 4], [18, 2], [20, 4], [22, 2]]);
});
