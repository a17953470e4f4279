/** A real cluster of one cell with three replicas, from the binary that CHATCTL names. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startCluster } from "../../typescript/tests/local-cluster.mjs";
import { eventually } from "./wait.ts";

interface Cell {
  readonly leader: string | null;
  readonly replicas: readonly { readonly name: string; readonly pid: number; readonly client: string }[];
}

export interface Cluster {
  readonly urls: readonly string[];
  token(user: string): Promise<string>;
  killLeader(): Promise<void>;
  /** Resolves when the cluster has restarted a killed replica. */
  healed(): Promise<void>;
  stop(): Promise<void>;
}

export async function realCluster(): Promise<Cluster> {
  const chatctl = process.env.CHATCTL ?? assert.fail("CHATCTL must be the path of the chatctl binary");
  const { data, stop } = await startCluster(chatctl, "{ cells: 1, replicas: 3 }");
  const run = async (...args: string[]) => (await promisify(execFile)(chatctl, [...args, "--data", data])).stdout.trim();
  const cell = async (): Promise<Cell> => JSON.parse(await run("status", "-o", "json")).cells[0];
  const killLeader = async (): Promise<void> => {
    const { leader, replicas } = await cell();
    process.kill(replicas.find(({ name }) => name === leader)?.pid ?? assert.fail("the cell has no leader"), "SIGKILL");
  };
  const urls = (await eventually(cell)).replicas.map(({ client }) => `ws://${client}/v1/ws`);
  const healed = async (): Promise<void> => {
    for (const url of urls) await eventually(async () => assert.equal((await fetch(new URL("/", url.replace("ws", "http")), { method: "HEAD" })).status, 200));
  };
  return { urls, token: (user) => run("token", user), killLeader: () => eventually(killLeader), healed, stop };
}
