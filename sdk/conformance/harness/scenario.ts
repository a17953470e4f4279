/** Registers a scenario once for each client, with what it needs. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { assertAllRan, selected } from "../../../tools/web/selection.ts";
import { CLIENTS, Driver, type OpenOptions } from "./driver.ts";
import { assertKnownFields } from "./frames.ts";
import { type Peer, Server } from "./server.ts";

const SCENARIO_TIME_MAX_MS = 120_000;

const only = process.env.ONLY_DEFAULT ? selected("scenario-conformance") : undefined;
const registered = new Set<string>();

const drivers = new Map(CLIENTS.map((name) => [name, new Driver(name)]));
after(() => Promise.all(drivers.values().map((driver) => driver.kill())));

export interface Stage {
  readonly t: TestContext;
  readonly client: Driver;
  readonly server: Server;
  /** Another address of the same cluster. */
  readonly other: Server;
  /** The client's storage, unless {@link open} names another folder. */
  readonly folder: string;
  /** Opens alice's client on {@link server}, with a provider of the tokens `first` and `second`. */
  open(options?: Partial<OpenOptions>): Promise<void>;
  /** Opens the client, and gives it a snapshot at position 10 with an empty direct conversation. */
  live(snapshot?: Parameters<Peer["snapshot"]>[0]): Promise<Peer>;
  /** Closes the client, and gives the next one empty storage. */
  reset(): Promise<void>;
}

/** Call this once all scenarios are registered. */
export function checkSelection(): void {
  if (only) test("every default scenario exists", () => assertAllRan(only, registered));
}

/** `clients` are those that have the capability. */
export function scenario(title: string, play: (stage: Stage) => Promise<void>, clients: readonly string[] = CLIENTS): void {
  if (only && !only.includes(title)) return;
  registered.add(title);
  for (const [name, client] of drivers) {
    if (!clients.includes(name)) continue;
    test(`${name}: ${title}`, { timeout: SCENARIO_TIME_MAX_MS }, async (t) => {
      const [server, other, folder] = await Promise.all([Server.start(), Server.start(), mkdtemp(join(tmpdir(), "chatcells-conformance-"))]);
      let resets = 0;
      const open: Stage["open"] = (options) =>
        client.open({ urls: [server.url], user: "alice", folder: join(folder, String(resets)), tokens: ["first", "second"], ...options });
      const live: Stage["live"] = async (snapshot) => {
        await open();
        const peer = (await server.accept()).snapshot(snapshot);
        await client.ready();
        return peer;
      };
      const reset = async (): Promise<void> => {
        await client.close();
        server.dropAll();
        resets++;
      };
      try {
        await play({ t, client, server, other, folder, open, live, reset });
        [...server.received, ...other.received].forEach(assertKnownFields);
      } finally {
        await client.close().finally(() => Promise.all([server.stop(), other.stop()]));
        await rm(folder, { recursive: true });
      }
    });
  }
}
