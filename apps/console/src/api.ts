/** The public server API, with a key that exists only in this object. */
import type { Body } from "../../../sdk/typescript/client/types.ts";

/** The server answers within 15 s. */
const ANSWER_TIME_MAX_MS = 20_000;

export type Scope = "read" | "write" | "moderate" | "events";
type Query = Readonly<Record<string, string | number | undefined>>;

export interface Message {
  readonly conv: string;
  readonly cseq: number;
  readonly from: string;
  readonly ts: number;
  readonly body?: Body;
  readonly rev?: number;
  readonly system?: boolean;
  /** A placeholder: `from` is no user, and `ts` is approximate. */
  readonly lost?: boolean;
}

/** `status` is 0 if the server did not answer. */
export class Failure extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Builds a path, and encodes each value as one segment. */
export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  // A browser resolves these even when they are encoded, and the request would reach another route.
  const dots = values.find((value) => value === "." || value === "..");
  if (dots) throw new Error(`A browser cannot address the ID “${dots}”. Use the server API for it.`);
  return String.raw(parts, ...values.map(encodeURIComponent));
}

export class Api {
  readonly #key: string;
  readonly #onInvalidKey: () => void;

  constructor(key: string, onInvalidKey: () => void) {
    this.#key = key;
    this.#onInvalidKey = onInvalidKey;
  }

  async get<T>(scope: Scope, route: string, query: Query = {}): Promise<T> {
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const search = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join("&");
    const response = await this.#request(scope, search ? `${route}?${search}` : route, { signal: AbortSignal.timeout(ANSWER_TIME_MAX_MS) });
    return (await response.json()) as T;
  }

  async change(scope: Scope, method: "PUT" | "POST" | "DELETE", route: string, body?: object): Promise<void> {
    await this.#request(scope, route, { method, body: body ? JSON.stringify(body) : null, signal: AbortSignal.timeout(ANSWER_TIME_MAX_MS) });
  }

  async bytes(scope: Scope, route: string, signal: AbortSignal): Promise<Blob> {
    return (await this.#request(scope, route, { signal })).blob();
  }

  async #request(scope: Scope, route: string, init: RequestInit): Promise<Response> {
    const headers = { authorization: `Bearer ${this.#key}` };
    const response = await fetch(`/v1${route}`, { ...init, headers, cache: "no-store" }).catch(() => {
      throw new Failure(0, "The server did not answer. Check the connection, and try again.");
    });
    if (response.ok) return response;
    if (response.status === 401) this.#onInvalidKey();
    throw new Failure(response.status, await explain(response, scope));
  }
}

async function explain(response: Response, scope: Scope): Promise<string> {
  // A proxy can answer with anything.
  const problem: { name?: string; detail?: string; temp?: boolean } | null = await response.json().catch(() => null);
  if (response.status === 401) return "The server does not accept this key. It is mistyped or revoked, or too new to have reached this replica.";
  if (problem?.name === "scope") return `This key lacks the scope “${scope}”. Sign in with a key that has it.`;
  const cause = `${response.status === 404 ? "Not found" : `The server answered ${response.status}`}: ${problem?.detail ?? response.statusText}.`;
  return problem?.temp ? `${cause} Try again.` : cause;
}
