/** Commands outside the outbox that wait for their answers, over all connections: asked again until there is one or time is up. */
import { backoff, type Clock } from "./clock.ts";
import type { Answer, Failure } from "./frames.ts";
import type { Link } from "./link.ts";
import type { Feature, Refusal } from "./types.ts";

const CALL_TIME_MAX_MS = 30_000;

export type Command = { readonly t: string } & Readonly<Record<string, unknown>>;

interface Call {
  readonly command: Command;
  readonly done: (answer: Answer | undefined, error: Error | undefined) => void;
  readonly until: number;
  due: number;
  tries: number;
  isAsked: boolean;
  /** Its cell did not serve when it was asked last. */
  isDown?: boolean;
}

export class Calls {
  readonly #clock: Clock;
  readonly #features: () => readonly Feature[];
  #calls: Call[] = [];

  /** `features` returns those that the cluster has enabled. */
  constructor(clock: Clock, features: () => readonly Feature[]) {
    this.#clock = clock;
    this.#features = features;
  }

  get size(): number {
    return this.#calls.length;
  }

  /** How many wait for a cell that is down. They take nobody's place: other cells are not. */
  get down(): number {
    return this.#calls.filter((call) => call.isDown).length;
  }

  /** `done` gets an answer or an error. A command of the client itself (`isInternal`) has no time-out. */
  add(command: Command, done: Call["done"], isInternal = false): void {
    const until = isInternal ? Infinity : this.#clock.now() + CALL_TIME_MAX_MS;
    this.#calls.push({ command, done, until, due: 0, tries: 0, isAsked: false });
  }

  /** Sends what is due, as far as there is room. */
  send(link: Link): void {
    for (const call of this.#calls) {
      if (link.room <= 0) return;
      if (call.isAsked || call.due > this.#clock.now()) continue;
      call.isAsked = true;
      link.ask(call.command, (answer) => this.#answered(call, answer));
    }
  }

  #answered(call: Call, answer: Answer | Failure): void {
    if (!this.#calls.includes(call)) return;
    if (answer.t !== "err") return this.#end(call, answer, undefined);
    const due = this.#clock.now() + Math.max(backoff(++call.tries, this.#clock), answer.retry_ms ?? 0);
    // The same command goes again, with the same `mid` if it has one: it is applied once.
    const isRetried = answer.temp && due < call.until && !isDisabled(call.command, answer, this.#features());
    if (isRetried) Object.assign(call, { due, isAsked: false, isDown: answer.code === 503 });
    else this.#end(call, undefined, refusal(answer));
  }

  lost(): void {
    for (const call of this.#calls) Object.assign(call, { due: 0, isAsked: false });
  }

  expire(): void {
    const now = this.#clock.now();
    for (const call of this.#calls) if (call.until <= now) this.#end(call, undefined, new Error("request timed out"));
  }

  /** The client's own are forgotten without a word: nothing was decided about what they were for. */
  dropInternal(): void {
    this.#calls = this.#calls.filter((call) => call.until < Infinity);
  }

  stop(why: string): void {
    this.dropInternal();
    for (const call of this.#calls) this.#end(call, undefined, new Error(why));
  }

  deadline(): number {
    const now = this.#clock.now();
    return Math.min(...this.#calls.map((call) => (call.due > now ? Math.min(call.due, call.until) : call.until)));
  }

  #end(call: Call, answer: Answer | undefined, error: Error | undefined): void {
    this.#calls = this.#calls.filter((other) => other !== call);
    call.done(answer, error);
  }
}

/**
 * Whether the command was refused because the cluster's feature level is too low, which can last until an administrator raises it. An
 * election also gives a 503 without `retry_ms`, so the response alone does not decide.
 */
export function isDisabled(command: Command, { name, retry_ms }: Failure, features: readonly Feature[]): boolean {
  const feature = requiredFeature(command);
  return name === "unavailable" && retry_ms == null && feature !== undefined && !features.includes(feature);
}

function requiredFeature({ t, role, all, marked, notify }: Command): Feature | undefined {
  if ((all ?? marked ?? notify) !== undefined) return "views";
  if (t === "role") return role === "owner" ? "rename" : undefined;
  return { join: "apps", view: "apps", pin: "pins", pins: "pins", rename: "rename", clear: "clear", profiles: "profiles", report: "reports", upload: "files", download: "files", search: "search" }[t];
}

export function refusal(failure: Pick<Failure, "code" | "name" | "temp" | "msg">): Refusal {
  const { code, name: reason, temp: temporary, msg } = failure;
  return Object.assign(new Error(msg || reason), { code, reason, temporary });
}
