/** The local cluster that `run.mjs` has started for these tests: who is where, and what can happen to it. */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ServerClient } from "../server/index.ts";

const { CHATCTL: chatctl = "", CHATCELLS_DATA: data = "", CHATCELLS_SITE = "" } = process.env;

/** The host of another site whose pages may connect to the cluster. Nothing answers there. */
export const site = CHATCELLS_SITE;

/** An election takes a second; a busy machine takes longer. */
const HEAL_TIME_MAX_MS = 30_000;

/** For tests that need it. */
export const skip = data ? false : "CHATCTL is not set";

interface Cell {
  readonly name: string;
  /** The name of a replica. */
  readonly leader: string | null;
  readonly replicas: readonly { readonly name: string; readonly pid: number; readonly client: string; readonly api: string }[];
}

async function ctl(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(chatctl, [...args, "--data", data])).stdout.trim();
}

/** For commands that a cluster refuses while it chooses a leader: they are given again until it has one. */
async function patiently(...args: readonly string[]): Promise<string> {
  for (const until = Date.now() + HEAL_TIME_MAX_MS; ; await sleep(100)) {
    try {
      return await ctl(...args);
    } catch (error) {
      if (Date.now() > until) throw error;
    }
  }
}

/** Who is where, once every cell has a leader. */
export async function cells(): Promise<readonly Cell[]> {
  return (JSON.parse(await patiently("status", "-o", "json")) as { cells: Cell[] }).cells;
}

/** Moves people with keys from `start` up to `end` to another cell. */
export async function move(start: bigint, end: bigint, to: Cell): Promise<void> {
  const range = [start, end].map((bound) => bound.toString(16).padStart(16, "0")).join("-");
  await patiently("move", range, "--to", to.name);
}

/** Where clients of this replica connect, as `127.0.0.1:8080`. */
export async function address(replica = 0): Promise<string> {
  return (await cells())[0]!.replicas[replica]!.client;
}

export function token(user: string): Promise<string> {
  return ctl("token", user);
}

export function tokenKey(): Promise<string> {
  return readFile(`${data}/token.key`, "utf8");
}

export async function apiUrl(): Promise<string> {
  return (await cells())[0]!.replicas[0]!.api;
}

/** The application's backend, with a key for all scopes. */
export async function backend(): Promise<ServerClient> {
  key ??= ctl("keys", "create", `tests-${process.pid}`);
  return new ServerClient({ url: await apiUrl(), key: await key });
}
let key: Promise<string> | undefined;

/** Names that no other test has used. */
let count = 0;
export function name(who: string): string {
  return `${who}-${process.pid.toString(36)}${(++count).toString(36)}`;
}

/** A user's place among all of them, and the cell that they live in. */
export async function locate(user: string): Promise<{ key: bigint; home: Cell }> {
  const [, key, cell] = /key (\w+) and is at home in (\w+),/.exec(await patiently("users", "locate", user))!;
  return { key: BigInt(`0x${key}`), home: (await cells()).find(({ name }) => name === cell)! };
}

/** A new name, of a user who lives in another cell than `user`. */
export async function nameApartFrom(user: string, who: string): Promise<string> {
  const { home } = await locate(user);
  for (;;) {
    const other = name(who);
    if ((await locate(other)).home.name !== home.name) return other;
  }
}

/** Any but this one. */
export async function otherThan(cell: Cell): Promise<Cell> {
  return (await cells()).find(({ name }) => name !== cell.name)!;
}
