/** Waiting for a condition, with a time limit that names what did not happen. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** Long enough for an election on a busy machine, and shorter than the clients' own limit of 30 s for an answer. */
const WAIT_MAX_MS = 20_000;
const POLL_MS = 5;

/** Repeats `attempt` until it no longer throws. */
export async function eventually<T>(attempt: () => T | Promise<T>): Promise<T> {
  for (const deadline = performance.now() + WAIT_MAX_MS; ; await sleep(POLL_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
  }
}

export function until<T>(what: string, find: () => T | undefined): Promise<T> {
  return eventually(() => find() ?? assert.fail(`timed out waiting for ${what}`));
}
