/**
 * Measures `openNativeClient` on Node.js, with an SQLite file and a real cluster: the start from the store, and catching up.
 *
 * `npm run sdk && CHATCTL=path/to/chatctl node --no-warnings tools/benchmark.mts`
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { registerHooks } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type ChatClient, openClient } from "chatcells";
import type * as Native from "chatcells/react-native";
import { startCluster } from "../../../sdk/typescript/tests/local-cluster.mjs";
import { until } from "../../../sdk/typescript/tests/until.ts";
import { openDatabase } from "../tests/native/database.ts";

const MESSAGES_EACH = 3;
const START_ROUNDS = 21;
const EVENTS = 10_000;
const CATCH_UP_ROUNDS = 5;
/** Half of what an outbox takes. */
const BATCH_LEN = 500;
const SLOWLY = { timeoutMs: 120_000 };

// Node.js cannot load React Native, and the client needs only this of it.
const APP_STATE = "data:text/javascript,export const AppState = { addEventListener() {} }";
registerHooks({ resolve: (name, context, next) => next(name === "react-native" ? APP_STATE : name, context) });
const native = (file: string): Promise<typeof Native> => import(new URL(file, import.meta.resolve("chatcells/react-native")).href);
const [{ openNativeClient }, { sqliteStore }] = await Promise.all([native("open.js"), native("sqlite.js")]);

const { CHATCTL: chatctl = "" } = process.env;
const median = (values: readonly number[]): number => Number([...values].sort((a, b) => a - b)[values.length >> 1]?.toPrecision(3));

type Command = [program: string, ...args: string[]];

interface Access {
  readonly urls: string[];
  readonly token: string;
}

async function open(access: Access, file: string, onPreview?: (preview: Native.Preview) => void): Promise<ChatClient> {
  return openNativeClient({ ...access, store: await sqliteStore(openDatabase(file)), onPreview });
}

async function sendAll(chat: ChatClient, count: number, send: (at: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += BATCH_LEN) {
    await Promise.all(Array.from({ length: Math.min(BATCH_LEN, count - from) }, (_, at) => send(from + at)));
    await chat.flush(SLOWLY);
  }
}

/** From opening the database, without a network. */
async function measureStart(access: Access, file: string, count: number): Promise<Record<string, number>> {
  const writer = await open(access, file);
  await sendAll(writer, count * MESSAGES_EACH, (at) => writer.send(`user:u${at % count}`, `Message ${at}, of about the usual length`));
  await until(writer, "all are listed", () => writer.conversations().filter(({ head }) => head === MESSAGES_EACH).length === count);
  await writer.close();
  const [previews, wholes]: [number[], number[]] = [[], []];
  for (let round = 0; round < START_ROUNDS; round++) {
    const begun = performance.now();
    const offline = { ...access, token: () => undefined } as never;
    const chat = await open(offline, file, ({ conversations }) => conversations.length === 30 && previews.push(performance.now() - begun));
    assert.equal(chat.conversations().length, count);
    wholes.push(performance.now() - begun);
    await chat.close();
    await sleep(50);
  }
  assert.equal(previews.length, START_ROUNDS);
  return { conversations: count, "preview, ms": median(previews), "whole client, ms": median(wholes) };
}

/** Each client is a process that prints messages. It is suspended while they are sent, and timed from its resumption to the last one. */
async function measureCatchUp(sender: ChatClient, reader: string, commands: readonly Command[]): Promise<number[]> {
  const children = commands.map(([program, ...args]) => spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] }));
  const printed = async ({ stdout }: (typeof children)[number], text: string): Promise<void> => {
    for (let tail = ""; !tail.includes(text); ) tail = tail.slice(-text.length) + (await once(stdout, "data", { signal: AbortSignal.timeout(SLOWLY.timeoutMs) }))[0];
  };
  try {
    await sleep(3000);
    await Promise.all([...children.map((child) => printed(child, "Ready.")), sender.sendAndWait(`user:${reader}`, "Ready.")]);
    for (const child of children) child.kill("SIGSTOP");
    await sendAll(sender, EVENTS, (at) => sender.send(`user:${reader}`, `Message ${at + 1}.`));
    const times: number[] = [];
    for (const child of children) {
      await sleep(1000);
      const begun = performance.now();
      child.kill("SIGCONT");
      await printed(child, `Message ${EVENTS}.`);
      times.push(Math.round(performance.now() - begun));
    }
    return times;
  } finally {
    for (const child of children) child.kill("SIGKILL");
  }
}

async function printMessages(access: Access, file: string | undefined): Promise<void> {
  const chat = await (file ? open(access, file) : openClient(access));
  // One write for each batch.
  chat.listen((update) => update.kind === "messages" && console.log(chat.conversation(update.conv)?.last?.body));
}

async function main(): Promise<void> {
  const { data, stop } = await startCluster(chatctl, "{ cells: 1, replicas: 3 }");
  try {
    const ctl = (...args: string[]): string => execFileSync(chatctl, [...args, "--data", data], { encoding: "utf8" }).trim();
    const urls = [`http://${JSON.parse(ctl("status", "-o", "json")).cells[0].replicas[0].client}`];
    const access = (user: string): Access => ({ urls, token: ctl("token", user) });
    const starts = [];
    for (const count of [30, 3000]) starts.push(await measureStart(access(`owner${count}`), join(data, `${count}.db`), count));
    console.table(starts);
    const sender = await openClient(access("sender"));
    const rounds: number[][] = [];
    for (let round = 0; round < CATCH_UP_ROUNDS; round++) {
      const reader = `reader${round}`;
      const self: Command = [process.execPath, "--no-warnings", import.meta.filename, JSON.stringify(access(reader))];
      rounds.push(await measureCatchUp(sender, reader, [[chatctl, "chat", reader, "--to", "sender", "--data", data], self, [...self, join(data, `${reader}.db`)]]));
    }
    const times = (at: number): number[] => rounds.map((round) => round[at] ?? Number.NaN);
    console.table(["Rust, in memory", "TypeScript, in memory", "TypeScript, SQLite"].map((client, at) => ({ client, "median, ms": median(times(at)), rounds: times(at).join(" ") })));
    await sender.close();
  } finally {
    await stop();
  }
}

const [given, file] = process.argv.slice(2);
await (given ? printMessages(JSON.parse(given), file) : main());
