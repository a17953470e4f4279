/**
 * Remembers which sign-ins the server has accepted in this browser. Only those open a user's chats without a connection, because anyone
 * can put a name or a forged token into the address.
 */
import { read, userKey, write } from "./storage.ts";

/** One for each tab that can be open. */
const PROOFS_MAX = 16;
/** In the tab's own storage: the proof with which this tab was admitted. */
const ADMITTED = "admitted";

export class Admission {
  readonly #key: string;
  readonly #tabKey: string;
  readonly #proof: string;

  /** `proof` identifies a sign-in, and must not be enough to repeat it. */
  constructor(user: string, proof: string) {
    this.#key = userKey("sign-ins", user);
    this.#tabKey = userKey(ADMITTED, user);
    this.#proof = proof;
  }

  get isAccepted(): boolean {
    return this.#accepted().includes(this.#proof);
  }

  /** The user signed out while this tab was closed or discarded. Browsers restore such a tab with its token. */
  get isWithdrawn(): boolean {
    return read("session", this.#tabKey) === this.#proof && !this.isAccepted;
  }

  accept(): void {
    const proofs = [...this.#others(), this.#proof].slice(-PROOFS_MAX);
    if (write("local", this.#key, proofs.join("\n"))) write("session", this.#tabKey, this.#proof);
  }

  refuse(): void {
    write("local", this.#key, this.#others().join("\n") || undefined);
    this.reset();
  }

  /** The tab starts a new sign-in, which no earlier sign-out concerns. */
  reset(): void {
    write("session", this.#tabKey, undefined);
  }

  #accepted(): string[] {
    return read("local", this.#key)?.split("\n") ?? [];
  }

  #others(): string[] {
    return this.#accepted().filter((proof) => proof !== this.#proof);
  }
}
