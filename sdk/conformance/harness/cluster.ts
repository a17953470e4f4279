/** A real cluster of one cell with three replicas, from the binary that CHATCTL names. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startCluster } from "../../typescript/tests/local-cluster.mjs";
import { eventually } from "./wait.ts";

interface Replica {
  readonly name: string;
  readonly pid: number;
  readonly client: string;
}

interface Cell {
  readonly leader: string | null;
  readonly replicas: readonly Replica[];
}

export interface Cluster {
  readonly urls: readonly string[];
  token(user: string): Promise<string>;
  leaderUrl(): Promise<string>;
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
  const leader = (): Promise<Replica> =>
    eventually(async () => {
      const { leader, replicas } = await cell();
      return replicas.find(({ name }) => name === leader) ?? assert.fail("the cell has no leader");
    });
  const urlOf = ({ client }: Replica): string => `ws://${client}/v1/ws`;
  const urls = (await eventually(cell)).replicas.map(urlOf);
  const healed = async (): Promise<void> => {
    for (const url of urls) await eventually(async () => assert.equal((await fetch(new URL("/", url.replace("ws", "http")), { method: "HEAD" })).status, 200));
  };
  const killLeader = async (): Promise<void> => void process.kill((await leader()).pid, "SIGKILL");
  return { urls, token: (user) => run("token", user), leaderUrl: async () => urlOf(await leader()), killLeader, healed, stop };
}
