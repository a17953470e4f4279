/**
 * The CPU time of the client's operations by the number of conversations, with a listener that reads the list and the unread total.
 *
 * `node sdk/typescript/tests/benchmark.ts 300 3000 30000`. The scripted server runs in the same process, and its time is included.
 */
import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { type ChatClient, openClient } from "../client/index.ts";
import { event, message } from "./bench.ts";
import { ScriptedServer } from "./scripted.ts";

/** Single operations, each of which the listener sees. */
const REPEATS = Number(process.env["REPEATS"] ?? 300);

/** The events in one WebSocket message: as many as the client acknowledges at once. */
const BATCH_LEN = 64;

async function cpuMs(work: () => Promise<unknown>): Promise<number> {
  const start = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / 1000;
}

async function eachMs(work: (round: number) => unknown): Promise<number> {
  const repeat = async (): Promise<void> => {
    for (let round = 0; round < REPEATS; round++) {
      await work(round);
      await turn();
    }
  };
  return (await cpuMs(repeat)) / REPEATS;
}

async function measure(count: number): Promise<Record<string, number>> {
  const server = new ScriptedServer(["views"]);
  const conv = (at: number): string => `c${at % count}`;
  const convs = Array.from({ length: count }, (_, at) => {
    return { conv: conv(at), kind: "direct", with: `u${at}`, head: 1, read: 0, unread: 1, last: [message(1, `u${at}`, "hello", { conv: conv(at), ts: count - at })] };
  });
  server.snapshot = { convs, next: null };
  let u = 10;
  const read = (conv: string, upto: number): object => event(++u, "read", { conv, user: "alice", upto });
  server.respond = ({ t, conv, upto, all }) => {
    if (t === "read" && !all) server.send(read(conv, upto));
    const unread = all ? chat.conversations().filter(({ unread }) => unread) : [];
    for (let at = 0; at < unread.length; at += BATCH_LEN) server.send(...unread.slice(at, at + BATCH_LEN).map(({ id, head }) => read(id, head)));
    return undefined;
  };
  const chat: ChatClient = await openClient({ token: "jwt", urls: ["ws://scripted.invalid"], transport: "websocket", webSocket: server.webSocket });
  chat.listen(({ kind }) => kind === "conversations" && [chat.conversations(), chat.unread]);
  await chat.ready({ timeoutMs: Infinity });
  const head = (at: number): number => chat.conversation(conv(at))?.head ?? 0;
  const incoming = await eachMs((at) => server.send(event(++u, "msg", message(head(at) + 1, `u${at % count}`, "news", { conv: conv(at), ts: count + u }))));
  const state = await eachMs((at) => server.send(event(++u, "state", { ...convs[at % count], last: undefined, head: head(at), tags: [`${at}`] })));
  const readOne = await eachMs((at) => chat.markRead(conv(at), 1));
  const readEach = await cpuMs(async () => {
    const commands = server.commands.length + chat.conversations().filter(({ unread }) => unread).length;
    for (const { id, head } of chat.conversations()) chat.markRead(id, head);
    while (server.commands.length < commands) await turn();
  });
  server.send(...convs.map((_, at) => event(++u, "msg", message(head(at) + 1, `u${at}`, "more", { conv: conv(at), ts: count + u }))));
  await chat.flush();
  await turn();
  const readAll = await cpuMs(() => chat.markAllRead({ timeoutMs: Infinity }));
  assert.equal(chat.unread, 0);
  await chat.close();
  return { conversations: count, "incoming message, ms": incoming, "state event, ms": state, "mark one read, ms": readOne, "mark each read, ms": readEach, "markAllRead, ms": readAll };
}

// The first run warms the compiler up.
await measure(300);
const rows: Record<string, number>[] = [];
for (const count of process.argv.slice(2)) rows.push(await measure(Number(count)));
console.table(rows.map((row) => Object.fromEntries(Object.entries(row).map(([name, value]) => [name, Number(value.toPrecision(3))]))));
