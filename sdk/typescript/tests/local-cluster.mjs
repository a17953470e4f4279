// A cluster of this machine for tests and screenshots: two cells of three replicas each on free ports, in a temporary folder.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, open, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

const READY_TIME_MAX_MS = 60_000;

/** Another site whose pages may connect. */
const SITE = "shop.localhost";
/** People move only when a test wants it, once each cell has got its share. */
const SPEC = `{ cells: 2, replicas: 3, balance: manual, origins: ["http://${SITE}"], subscriptions: [{ name: tests, types: [pin.changed] }] }`;
const HEAD = `apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: local }`;

/** Resolves when everybody can chat. `stop` is to be called in every case: it ends what was started, and removes the folder. */
export async function startCluster(chatctl, spec = SPEC, flags = []) {
  const folder = await mkdtemp(join(tmpdir(), "chatcells-web-"));
  const data = join(folder, "data");
  const log = join(folder, "up.log");
  const file = join(folder, "cluster.yaml");
  await writeFile(file, `${HEAD}\nspec: ${spec}\n`);
  const output = await open(log, "w");
  const up = spawn(chatctl, ["up", "--file", file, "--data", data, "--listen", "127.0.0.1:0", ...flags], { stdio: ["ignore", output.fd, output.fd] });
  // Should this process end before it calls `stop`.
  process.once("exit", () => up.kill());
  const ended = once(up, "exit").catch((error) => error);
  const stop = async () => {
    // Its replicas end with it.
    if (up.pid !== undefined && up.exitCode === null) up.kill("SIGTERM");
    await ended;
    await output.close();
    await rm(folder, { recursive: true, force: true });
  };
  const isReady = async () => {
    const status = await promisify(execFile)(chatctl, ["status", "-o", "json", "--data", data]).catch(() => undefined);
    if (!status) return false;
    const { cells, moves } = JSON.parse(status.stdout);
    return !moves.length && cells.every((cell) => cell.ranges.length);
  };
  for (const until = Date.now() + READY_TIME_MAX_MS; !(await isReady()); await sleep(100)) {
    if (up.pid !== undefined && up.exitCode === null && Date.now() < until) continue;
    const said = await readFile(log, "utf8");
    await stop();
    throw new Error(`the cluster of ${chatctl} did not become ready:\n${said}`);
  }
  return { data, site: SITE, stop };
}
