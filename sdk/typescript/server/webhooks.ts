/** Verifies the cluster's webhook and hook requests, which are signed as Standard Webhooks specifies. */
import { createHmac, timingSafeEqual } from "node:crypto";
import { VerificationError } from "./errors.ts";
import type { ChatEvent, HookRequest } from "./models.ts";

const TOLERANCE_MS = 5 * 60_000;

/** The `headers` of a Node.js request, or of a Fetch API request. */
export type RequestHeaders = { get(name: string): string | null } | Readonly<Record<string, string | readonly string[] | undefined>>;

export class Verifier {
  readonly #keys: readonly Buffer[];
  readonly #toleranceMs: number;

  /**
   * `secrets` are one or more `whsec_` secrets: a list, or the text of the signing file. A request is refused if its timestamp differs from
   * this machine's clock by more than `toleranceMs`, five minutes by default.
   */
  constructor(secrets: string | readonly string[], { toleranceMs = TOLERANCE_MS }: { toleranceMs?: number } = {}) {
    this.#keys = (typeof secrets === "string" ? secrets.trim().split(/\s+/) : (secrets ?? [])).map(decode);
    if (!this.#keys.length) throw new TypeError("secrets must not be empty");
    this.#toleranceMs = toleranceMs;
  }

  /** Returns the events of a webhook request. `body` must be exactly what was received. */
  events(body: Uint8Array | string, headers: RequestHeaders): ChatEvent[] {
    const value = this.#verify(body, headers);
    if (!Array.isArray(value)) throw new VerificationError("the body is not a batch of events");
    return value;
  }

  /** Returns the command of a before-send request. Respond with the JSON of a `Verdict`. */
  hook(body: Uint8Array | string, headers: RequestHeaders): HookRequest {
    const value = this.#verify(body, headers);
    if (!value || typeof value !== "object" || Array.isArray(value)) throw new VerificationError("the body is not a before-send request");
    return value as HookRequest;
  }

  #verify(body: Uint8Array | string, headers: RequestHeaders): unknown {
    if (typeof body !== "string" && !(body instanceof Uint8Array)) throw new TypeError("body must be the bytes of the request, before any parsing");
    const [id, timestamp] = [header(headers, "webhook-id"), header(headers, "webhook-timestamp")];
    const given = header(headers, "webhook-signature").split(" ").map((signature) => Buffer.from(signature));
    if (!/^\d{1,15}$/.test(timestamp)) throw new VerificationError("the webhook-timestamp header is not a number of seconds");
    if (!(Math.abs(Date.now() - Number(timestamp) * 1000) <= this.#toleranceMs)) {
      throw new VerificationError(`the webhook-timestamp header differs from this clock by more than ${this.#toleranceMs} ms`);
    }
    const expected = this.#keys.map((key) => Buffer.from(`v1,${createHmac("sha256", key).update(`${id}.${timestamp}.`).update(body).digest("base64")}`));
    const isAuthentic = given.some((one) => expected.some((other) => one.length === other.length && timingSafeEqual(one, other)));
    if (!isAuthentic) throw new VerificationError("no signature matches a secret");
    try {
      return JSON.parse(typeof body === "string" ? body : new TextDecoder().decode(body));
    } catch (cause) {
      throw new VerificationError("the body is not JSON", { cause });
    }
  }
}

function header(headers: RequestHeaders, name: string): string {
  const value = typeof headers.get === "function" ? headers.get(name) : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
  if (typeof value !== "string" || !value) throw new VerificationError(`the ${name} header is missing or invalid`);
  return value;
}

function decode(secret: string): Buffer {
  const base64 = /^whsec_([A-Za-z0-9+/]{2,})={0,2}$/.exec(String(secret).trim())?.[1];
  if (base64 === undefined) throw new TypeError("a secret must be whsec_ followed by base64");
  return Buffer.from(base64, "base64");
}
