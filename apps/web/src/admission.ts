/**
 * Remembers the sign-ins of this browser. Only one that the server has accepted opens a user's chats without a connection, because anyone
 * can put a name or a forged token into the address. One that a sign-out has ended opens nothing again, although the browser's history
 * and its restored tabs still have the token.
 */
import { read, userKey, write } from "./storage.ts";

/** One for each tab that can be open. */
const ACCEPTED_MAX = 16;
/** Unexpired tokens of one browser. The oldest are forgotten first. */
const REMEMBERED_MAX = 2_000;
/** It outlasts a sign-out, and names no user. */
const WITHDRAWN_KEY = "withdrawn sign-ins";

export class Admission {
  readonly #key: string;
  readonly #seenKey: string;
  readonly #proof: string;

  /** `proof` identifies a sign-in, and must not be enough to repeat it. That of a token starts with its `exp`. */
  constructor(user: string, proof: string) {
    this.#key = userKey("sign-ins", user);
    this.#seenKey = userKey("links", user);
    this.#proof = proof;
  }

  get isAccepted(): boolean {
    return proofs(this.#key).includes(this.#proof);
  }

  get isWithdrawn(): boolean {
    return proofs(WITHDRAWN_KEY).includes(this.#proof);
  }

  /** The token was in the address, so it is in the browser's history, whether or not the server gets to see it. */
  remember(): void {
    keep(this.#seenKey, [this.#proof]);
  }

  accept(): void {
    write("local", this.#key, [...this.#others(), this.#proof].slice(-ACCEPTED_MAX).join("\n"));
  }

  refuse(): void {
    write("local", this.#key, this.#others().join("\n") || undefined);
  }

  /** Ends every token with which this browser has signed the user in. */
  withdrawAll(): void {
    keep(WITHDRAWN_KEY, [...proofs(this.#seenKey), ...proofs(this.#key)].filter((proof) => /^(\d|undefined)/.test(proof)));
  }

  #others(): string[] {
    return proofs(this.#key).filter((proof) => proof !== this.#proof);
  }
}

function proofs(key: string): string[] {
  return read("local", key)?.split("\n") ?? [];
}

/** An expired token needs no record. */
function keep(key: string, added: readonly string[]): void {
  const unexpired = [...new Set([...proofs(key), ...added])].filter((proof) => !(parseFloat(proof) * 1_000 < Date.now()));
  write("local", key, unexpired.slice(-REMEMBERED_MAX).join("\n") || undefined);
}
