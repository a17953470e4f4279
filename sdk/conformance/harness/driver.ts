/** A driver process, which wraps one client library. README.md describes its protocol. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { eventually } from "./wait.ts";

const SDK = join(import.meta.dirname, "../..");

const PROGRAMS: Record<string, () => [string, ...string[]]> = {
  rust: () => [process.env.RUST_DRIVER ?? assert.fail("RUST_DRIVER must be the path of the example conformance_driver of cell-client")],
  typescript: () => [process.execPath, join(SDK, "conformance/drivers/typescript.ts")],
  kotlin: () => {
    const target = join(SDK, "kotlin/target");
    const paths = [join(target, "classes"), join(target, "test-classes"), readFileSync(join(target, "classpath.txt"), "utf8")];
    return ["java", "-cp", paths.join(delimiter), "dev.chatcells.conformance.DriverKt"];
  },
};

export const CLIENTS = process.env.CLIENTS?.split(",") ?? Object.keys(PROGRAMS);

/** The clients that have a background state. */
export const PHONE_CLIENTS = ["typescript", "kotlin"];

export interface OpenOptions {
  readonly urls: readonly string[];
  readonly user: string;
  /** The client's storage. */
  readonly folder: string;
  /** A fixed token, or the results of a provider, whose last one repeats. */
  readonly tokens: string | readonly string[];
}

export interface Seen {
  readonly cseq: number;
  readonly from: string;
  /** Null after a deletion. */
  readonly body: unknown;
}

export class Driver {
  readonly #name: string;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #process: ChildProcess | undefined;
  #lastId = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /** Resolves when the process answers. */
  async start(): Promise<void> {
    await this.#request("close");
  }

  async open(options: OpenOptions): Promise<void> {
    await this.#request("open", options);
  }

  async ready(): Promise<void> {
    await this.#request("ready");
  }

  async setBackground(on: boolean): Promise<void> {
    await this.#request("background", { on });
  }

  /** Resolves when the message is durable in the outbox. */
  async queue(conv: string, body: unknown, re?: number): Promise<void> {
    await this.#request("queue", { conv, body, re });
  }

  /** Resolves when the server has stored the message. A refusal rejects with its `reason`. */
  send(conv: string, body: unknown): Promise<{ conv: string; cseq: number }> {
    return this.#request("send", { conv, body });
  }

  /** Makes the call that corresponds to this frame. */
  command<T>(command: object): Promise<T> {
    return this.#request("command", { command });
  }

  messages(conv: string): Promise<Seen[]> {
    return this.#request("messages", { conv });
  }

  async expectBodies(conv: string, bodies: readonly unknown[]): Promise<void> {
    await eventually(async () => assert.deepEqual((await this.messages(conv)).map(({ body }) => body), bodies));
  }

  async expectFailed(mids: readonly string[]): Promise<void> {
    await eventually(async () => assert.deepEqual(await this.#request("failed"), mids));
  }

  async expectStop(why: "replaced" | "token" | "protocol"): Promise<void> {
    await eventually(async () => assert.equal(await this.#request("stopped"), why));
  }

  /** Closes the client, if one is open. The process stays for the next. */
  async close(): Promise<void> {
    if (this.#process) await this.#request("close");
  }

  /** Ends the process as a crash does. The next request starts another. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (child?.kill("SIGKILL")) await once(child, "close");
  }

  #request<T>(op: string, fields: object = {}): Promise<T> {
    const id = ++this.#lastId;
    const response = Promise.withResolvers<unknown>();
    this.#process ??= this.#start();
    this.#waiting.set(id, response);
    this.#process.stdin?.write(`${JSON.stringify({ id, op, ...fields })}\n`);
    return response.promise as Promise<T>;
  }

  #start(): ChildProcess {
    const [program, ...args] = PROGRAMS[this.#name]?.() ?? assert.fail(`there is no client "${this.#name}"`);
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    createInterface(child.stdout).on("line", (line) => {
      const { id, ok, error } = JSON.parse(line);
      if (error) this.#waiting.get(id)?.reject(Object.assign(new Error(error.message), { reason: error.reason }));
      else this.#waiting.get(id)?.resolve(ok);
      this.#waiting.delete(id);
    });
    const ended = (cause: unknown): void => {
      this.#process = undefined;
      for (const { reject } of this.#waiting.values()) reject(new Error(`the ${this.#name} driver has exited: ${cause}`));
      this.#waiting.clear();
    };
    child.stdin.on("error", ended);
    return child.on("error", ended).on("close", (code, signal) => ended(code ?? signal));
  }
}
