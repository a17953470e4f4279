/** The promises behind `ready`, `flush`, `sendAndWait`, the changes and `close`. Each ends by its time limit, with an error that names the cause. */
import { refusal } from "./calls.ts";
import type { Outcome } from "./outbox.ts";
import type { State } from "./state.ts";
import type { WaitOptions } from "./types.ts";
import { type Entry, isMessage } from "./writes.ts";

/** The same as for a server call. */
const TIMEOUT_MS = 30_000;
/** The longest delay that `setTimeout` accepts. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/** Validates the time limit of a call, before the call has any effect. */
export function timeoutOf({ timeoutMs }: WaitOptions = {}, fallback = TIMEOUT_MS): number {
  if (timeoutMs === undefined) return fallback;
  if (timeoutMs === Infinity || (timeoutMs >= 0 && timeoutMs <= TIMEOUT_MAX_MS)) return timeoutMs;
  throw new RangeError(`timeoutMs must be between 0 and ${TIMEOUT_MAX_MS}, or Infinity`);
}

export class Waits {
  readonly #state: State;
  readonly #checks = new Set<() => void>();
  /** The failed messages that `flush` has reported. */
  readonly #reported = new WeakSet<Entry>();

  constructor(state: State) {
    this.#state = state;
  }

  /** Call this after every update. */
  check(): void {
    for (const check of this.#checks) check();
  }

  async ready(timeoutMs: number): Promise<void> {
    const isLive = () => this.#state.session.connection.state === "live";
    if (!(await this.#until(isLive, timeoutMs))) throw new Error(`failed to connect: ${this.#connectionProblem()}`);
  }

  /** Waits until the server has confirmed a write of the outbox. */
  async outcome(entry: Entry, timeoutMs: number): Promise<Exclude<Outcome, Error>> {
    const outcome = (await this.#outcomes([entry], timeoutMs, true)).get(entry.mid);
    if (outcome && !(outcome instanceof Error)) return outcome;
    throw outcome ?? Object.assign(this.unsentError([entry]), { queued: true });
  }

  /** Waits until a conversation is listed, or the time is up. */
  async listed(conv: string, timeoutMs: number): Promise<void> {
    await this.#until(() => !!this.#state.archive.get(conv), timeoutMs);
  }

  /** Waits for the writes that are being sent. Reports each failed message once, even if it failed before the call. */
  async flush(timeoutMs: number): Promise<void> {
    const { outbox } = this.#state;
    const entries = outbox.unsent();
    const earlier = outbox.all().filter((entry) => entry.error && !this.#reported.has(entry));
    const failure = (await this.drain(timeoutMs)) ?? outbox.discarded ?? (earlier[0] && new Error(earlier[0].error));
    for (const { mid } of [...earlier, ...entries]) {
      const entry = outbox.get(mid);
      if (entry?.error) this.#reported.add(entry);
    }
    if (failure) throw failure;
    const left = outbox.unsent().filter(({ mid }) => entries.some((entry) => entry.mid === mid));
    if (left.length) throw this.unsentError(left);
  }

  /** Waits for the writes that are being sent, and returns the error of the first message that failed meanwhile. */
  async drain(timeoutMs: number): Promise<Error | undefined> {
    const { outbox } = this.#state;
    const entries = outbox.unsent();
    const outcomes = await this.#outcomes(entries, timeoutMs, false);
    const failures = entries.filter(isMessage).map(({ mid }) => outcomes.get(mid));
    return failures.find((outcome): outcome is Error => outcome instanceof Error && outcome.name !== "AbortError");
  }

  /** Explains why these writes are still in the outbox. It is a `Refusal` if the server has refused one temporarily. */
  unsentError(entries: readonly Entry[]): Error {
    const { outbox, session } = this.#state;
    const summary = `the server has not confirmed ${entries.length} ${entries.every(isMessage) ? "message" : "write"}${entries.length === 1 ? "" : "s"}`;
    const delay = session.isStopped ? undefined : entries.map(({ to }) => outbox.delay(to)).find(Boolean);
    if (!delay) return new Error(`${summary}: ${this.#connectionProblem()}`);
    return refusal({ code: delay.code, name: delay.reason, temp: true, msg: `${summary}: ${delay.message}` });
  }

  #connectionProblem(): string {
    const { connection, lastFailure } = this.#state.session;
    return connection.state === "stopped" ? connection.message : (lastFailure ?? "timed out");
  }

  /** The outcomes that are known in time, by `mid`. `isReported`: the caller passes them on to the application. */
  async #outcomes(entries: readonly Entry[], timeoutMs: number, isReported: boolean): Promise<Map<string, Outcome>> {
    const { observers } = this.#state.outbox;
    const pending = new Set(entries.map(({ mid }) => mid));
    const outcomes = new Map<string, Outcome>();
    const observer = (mid: string, outcome: Outcome): boolean => {
      if (!pending.delete(mid)) return false;
      outcomes.set(mid, outcome);
      return isReported;
    };
    observers.add(observer);
    await this.#until(() => !pending.size, timeoutMs);
    observers.delete(observer);
    return outcomes;
  }

  /** Resolves to whether the condition held before the time limit, and before the client stopped. */
  #until(holds: () => boolean, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = () => {
        this.#checks.delete(check);
        clearTimeout(timer);
        resolve(holds());
      };
      const check = () => {
        if (holds() || this.#state.session.isStopped) end();
      };
      const timer = timeoutMs < Infinity ? setTimeout(end, timeoutMs) : undefined;
      this.#checks.add(check);
      check();
    });
  }
}
