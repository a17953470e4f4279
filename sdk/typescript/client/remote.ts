/** What `files.ts`, `search.ts` and `transient.ts` need from the client. Like `online.ts`, which loads them, they import only types from its core. */
import type { Command } from "./calls.ts";
import type { Answer, Answered } from "./frames.ts";
import type { State } from "./state.ts";
import type { Refusal } from "./types.ts";

export interface Remote {
  readonly state: State;
  /** Sends a command, again after a reconnect, until there is a response or it times out. */
  ask<T extends Answer["t"]>(command: Command): Promise<Answered<T>>;
  /** Frees the slot of an upload that is not going to be used. */
  release(conv: string, file: string): void;
}

/** Whether this is a direct conversation without an ID, which therefore has no messages here. */
export function isUnused(conv: string): boolean {
  return conv.startsWith("user:");
}

export function refused(code: number, reason: string, message: string, temporary = false): Refusal {
  return Object.assign(new Error(message), { code, reason, temporary });
}

/** Starts `work` unless the signal has aborted, and stops waiting for it when it does. */
export function abortable<T>(signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    work()
      .then(resolve, reject)
      .finally(() => signal?.removeEventListener("abort", abort));
  });
}
