/** Where to connect next, with which token, when, and what the end of a connection says about that. */
import { backoff, type Clock } from "./clock.ts";
import { endpoint } from "./transport.ts";

/** The least wait when a server asks to come back later (41xx). */
const LATER_MS = 1000;
/** Clients start anywhere among this many fallback URLs, so that they spread. */
const FALLBACK_START_MAX = 60;

export type Verdict =
  | { readonly wait: number; readonly reset?: boolean; readonly refusal?: string | undefined }
  | { readonly stop: "replaced" | "token" | "protocol"; readonly message: string };

export interface Access {
  readonly urls: readonly string[];
  /** Base URLs of other gateways. */
  readonly fallbackUrls?: (() => readonly string[]) | undefined;
  /** The application gave a string, so asking for another token yields the same one. */
  readonly isTokenFixed?: boolean;
}

export class Dialer {
  readonly #isTokenFixed: boolean;
  readonly #urls: readonly string[];
  readonly #clock: Clock;
  readonly #fallbackUrls: Access["fallbackUrls"];
  #at: number;
  #fallbackAt: number;
  /** Since the last `welcome`. */
  #attempts = 0;
  #hint: string | undefined;
  #tries = 0;
  /** A resume token, or what the application gave. */
  declare token: string | undefined;
  /** The application gave it just now: to ask for another one would not help. */
  #isFresh = false;
  #refusal: string | undefined;

  constructor({ urls, fallbackUrls, isTokenFixed = false }: Access, clock: Clock) {
    this.#isTokenFixed = isTokenFixed;
    this.#urls = urls;
    this.#clock = clock;
    // Clients with the same list spread over it.
    this.#at = Math.floor(clock.random() * urls.length);
    this.#fallbackUrls = fallbackUrls;
    this.#fallbackAt = Math.floor(clock.random() * FALLBACK_START_MAX);
  }

  /** A hint is good for one attempt; it must not leave the protection that the configured servers have. */
  hint(url: string): void {
    if (this.#isProtected(url)) this.#hint = url;
  }

  url(): string {
    const url = this.#hint ?? this.#fallback() ?? this.#urls[this.#at++ % this.#urls.length]!;
    this.#hint = undefined;
    return url;
  }

  /** Once every configured URL has failed, each second attempt goes to another gateway. */
  #fallback(): string | undefined {
    const beyond = this.#attempts++ - this.#urls.length;
    if (beyond < 0 || beyond % 2) return undefined;
    try {
      const others = (this.#fallbackUrls?.() ?? []).map(endpoint).filter((url) => this.#isProtected(url) && !this.#urls.includes(url));
      return others[this.#fallbackAt++ % others.length];
    } catch (error) {
      console.error("chatcells: fallbackUrls failed:", error);
      return undefined;
    }
  }

  #isProtected(url: string): boolean {
    return url.startsWith("wss:") || (url.startsWith("ws:") && !!this.#urls[0]?.startsWith("ws:"));
  }

  given(token: string): void {
    this.token = token;
    this.#isFresh = true;
  }

  welcome(resumeToken: string): void {
    this.token = resumeToken;
    this.#attempts = 0;
    this.#isFresh = false;
    this.#refusal = undefined;
  }

  /** The server said this against the token; the close code follows. */
  refused(why: string): void {
    this.#refusal = why;
  }

  live(): void {
    this.#tries = 0;
  }

  wait(): number {
    return backoff(this.#tries++, this.#clock);
  }

  closed(code: number | undefined): Verdict {
    const refusal = this.#refusal;
    const wasFresh = this.#isFresh;
    this.#isFresh = false;
    this.#refusal = undefined;
    if (refusal) this.token = undefined;
    if (code === 4105) return { stop: "replaced", message: "this device is connected elsewhere" };
    const wait = this.wait();
    const kind = Math.floor((code ?? 0) / 100);
    if (kind === 42) this.token = undefined;
    if (kind === 42 && wasFresh && this.#isTokenFixed) return { stop: "token", message: refusal ?? "the token has expired" };
    // 4401: we say hello at once, so it was the way there that took too long.
    if (kind === 44 && code !== 4401) {
      if (!refusal) return { stop: "protocol", message: `connection closed with code ${code}` };
      if (wasFresh) return { stop: "token", message: refusal };
    }
    return { wait: kind === 41 ? wait + LATER_MS : wait, reset: kind === 43, refusal };
  }
}
