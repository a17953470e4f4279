/** Keeps a message's `counts` current. An event does not say whether they include it already, so the server is asked. */
import { single } from "./pages.ts";
import type { Remote } from "./remote.ts";

export class Recounts {
  readonly #remote: Remote;
  readonly #changed: () => void;
  /** The messages that are being fetched, each with whether another reaction has arrived since the request. */
  readonly #running = new Map<string, boolean>();

  constructor(remote: Remote, changed: () => void) {
    this.#remote = remote;
    this.#changed = changed;
  }

  async reacted(conv: string, cseq: number): Promise<void> {
    if (!this.#remote.state.archive.message(conv, cseq)?.counts) return;
    const key = `${conv} ${cseq}`;
    const isRunning = this.#running.has(key);
    this.#running.set(key, true);
    if (isRunning) return;
    while (this.#running.get(key)) {
      this.#running.set(key, false);
      // After a failure, the totals stay as they are until the next reaction.
      await this.#fetch(conv, cseq).catch(() => {});
    }
    this.#running.delete(key);
  }

  async #fetch(conv: string, cseq: number): Promise<void> {
    const { state } = this.#remote;
    const { msgs } = await this.#remote.ask<"page">({ t: "hist", conv, before: cseq + 1, limit: 1 });
    const wire = msgs.find((message) => message.cseq === cseq);
    const [fetched, message] = [wire && single(state, conv, wire), state.archive.message(conv, cseq)];
    if (!fetched || !message || message.deleted) return;
    const { counts: _, ...rest } = message;
    const after = { ...rest, reactions: fetched.reactions, ...(fetched.counts && { counts: fetched.counts }) };
    state.archive.setList(conv, state.archive.list(conv).map((other) => (other === message ? after : other)));
    this.#changed();
  }
}
