/**
 * The changes in the outbox, such as edits and reactions. Views show their effect at once, and the user can take them back. One that fails
 * is kept with its text until the user retries or dismisses it.
 *
 * Make changes with {@link QUEUED}: the client reports a failure here only if no call is waiting for it.
 */
import type { ChatClient, ClientConversation, ClientMessage, PendingChange, ReportReason, Update } from "../client/types.ts";
import { changedConversation, changedMessage, type ShownConversation, type ShownMessage } from "./change-effects.ts";
import { causeOf, isQueued } from "./failure.ts";
import { Model, type Stop } from "./model.ts";
import { readJson, type UiStorage } from "./storage.ts";

/** The options of a change that waits only for the outbox. */
export const QUEUED = { until: "queued" } as const;

const FAILED_KEY = "failed/";
/** Older failures are dropped. */
const FAILED_MAX = 50;
/** The event of a change follows its confirmation within seconds, even in a large group. */
const EVENT_TIME_MAX_MS = 6_000;

export interface FailedChange extends PendingChange {
  /** For `causeOf`. */
  readonly error: { readonly message: string; readonly code?: number; readonly reason?: string; readonly temporary?: boolean };
}

export interface WaitingState {
  /** Oldest first. A new group has the command `{ t: "mk", name, users }`. */
  readonly waiting: readonly PendingChange[];
  readonly failed: readonly FailedChange[];
  /** Confirmed changes of messages whose events have not arrived. Without them, the old message would flash up. */
  readonly confirmed: readonly PendingChange[];
}

/** What the user is to be told once. `left-out` names the users whom the server did not add to a group. */
export type ChangeOutcome =
  | { readonly kind: "confirmed"; readonly change: PendingChange }
  | { readonly kind: "failed"; readonly change: FailedChange }
  | { readonly kind: "left-out"; readonly conv: string; readonly users: readonly string[] };

export class WaitingChanges extends Model<WaitingState> {
  readonly #chat: ChatClient;
  readonly #storage: UiStorage;
  readonly #listeners = new Set<(outcome: ChangeOutcome) => void>();
  /** The waiting changes whose message has changed since they were queued. Their event has most likely arrived. */
  readonly #amended = new Set<string>();
  #confirmed: readonly PendingChange[] = [];
  #failed: readonly FailedChange[];

  constructor(chat: ChatClient, storage: UiStorage) {
    super();
    this.#chat = chat;
    this.#storage = storage;
    this.#failed = this.#stored();
    this.changed();
    chat.listen((update) => this.#apply(update));
  }

  /** The message as it will be. It is the same object if no change concerns it. */
  message(place: string, message: ClientMessage): ShownMessage {
    const { waiting, confirmed } = this.state;
    if (waiting.length + confirmed.length === 0) return message;
    const concerns = (change: PendingChange): boolean => change.conv === place && message.cseq !== undefined && change.command["cseq"] === message.cseq;
    return changedMessage(message, confirmed.filter(concerns), waiting.filter(concerns), this.#chat.user ?? "");
  }

  /** The conversation as it will be. It is the same object if no change concerns it. */
  conversation(conversation: ClientConversation): ShownConversation {
    return changedConversation(conversation, this.state.waiting, (place, last) => this.message(place, last));
  }

  /** False: it is on its way already. Messages that were queued behind a timer or a removal fail with it. */
  takeBack({ conv = "", mid }: PendingChange): Promise<boolean> {
    return this.#chat.cancel(conv, mid);
  }

  /** Resolves to the group's ID, or to `undefined` if it waits in the outbox. Repeating the call meanwhile creates no second group. */
  async createGroup(name: string, users: readonly string[]): Promise<string | undefined> {
    const chat = this.#chat;
    const same = JSON.stringify([name, [...users].sort()]);
    if (chat.pendingChanges().some(({ command }) => command.t === "mk" && JSON.stringify([command["name"], [...usersOf(command)].sort()]) === same)) return undefined;
    const making = chat.makeGroup(name, users, { timeoutMs: chat.connection.state === "live" ? undefined : 0 });
    return making.catch((error) => (isQueued(error) ? undefined : Promise.reject(error)));
  }

  /** Only changes with a text of the user can be retried. The others are quicker to make again. */
  canRetry({ command }: FailedChange): boolean {
    return ["edit", "report", "rename", "mk"].includes(command.t);
  }

  async retry(change: FailedChange): Promise<void> {
    const [chat, { conv = "", command }] = [this.#chat, change];
    const { cseq, name, reason, comment } = command as { t: string; cseq: number; name: string; reason: ReportReason; comment?: string };
    if (command.t === "edit") await chat.edit(conv, cseq, command["body"], QUEUED);
    else if (command.t === "report") await chat.report(conv, cseq, reason, { ...QUEUED, comment });
    else if (command.t === "rename") await chat.rename(conv, name, QUEUED);
    else if (command.t === "mk") await this.createGroup(name, usersOf(command));
    else throw new TypeError(`the command ${command.t} cannot be retried`);
    this.dismiss(change);
  }

  dismiss({ mid }: FailedChange): void {
    this.#setFailed(this.#stored().filter((change) => change.mid !== mid));
  }

  /** The failed messages that no conversation shows, because the user is no longer in their group. */
  orphans(): ReturnType<ChatClient["failed"]> {
    return this.#chat.failed().filter(({ conv }) => this.#chat.conversation(conv) === undefined);
  }

  onOutcome(listener: (outcome: ChangeOutcome) => void): Stop {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  protected compute(): WaitingState {
    return { waiting: this.#chat.pendingChanges(), failed: this.#chat.signedOut ? [] : this.#failed, confirmed: this.#confirmed };
  }

  #apply(update: Update): void {
    if (update.kind === "amended") {
      const concerns = ({ conv = "", command }: PendingChange): boolean => command["cseq"] === update.cseq && this.#chat.conversation(conv)?.id === update.conv;
      for (const { mid } of this.state.waiting.filter(concerns)) this.#amended.add(mid);
      this.#confirmed = this.#confirmed.filter((change) => !concerns(change));
    } else if (update.kind === "confirmed") {
      const change = this.state.waiting.find(({ mid }) => mid === update.mid);
      if (change) this.#confirm(change, update.created);
    } else if (update.kind === "refused") {
      this.#amended.delete(update.mid);
      if (update.error.name !== "AbortError" && !this.#chat.signedOut) this.#fail(update.change, update.error);
    } else if (update.kind !== "pending" && update.kind !== "connection") {
      return;
    }
    // After the other updates of this step: a change leaves the outbox before its confirmation is reported.
    queueMicrotask(this.changed);
  }

  #confirm(change: PendingChange, created: string | undefined): void {
    if (!this.#amended.delete(change.mid) && ["edit", "del", "hide", "react"].includes(change.command.t)) {
      this.#confirmed = [...this.#confirmed, change];
      const timer = setTimeout(() => {
        this.#confirmed = this.#confirmed.filter((other) => other !== change);
        this.changed();
      }, EVENT_TIME_MAX_MS);
      // It must not keep a Node.js process alive.
      (timer as { unref?: () => void }).unref?.();
    }
    this.#report({ kind: "confirmed", change });
    const conv = { add: change.conv, mk: created }[change.command.t];
    if (conv !== undefined) this.#findLeftOut(conv, usersOf(change.command)).catch((error) => console.warn("chatcells: failed to check who was added:", causeOf(error)));
  }

  /** The server confirms an addition even if it has left out users. */
  async #findLeftOut(conv: string, wanted: readonly string[]): Promise<void> {
    const members = new Set(wanted.length > 0 ? (await this.#chat.members(conv)).map(({ user }) => user) : []);
    const users = wanted.filter((user) => !members.has(user));
    if (users.length > 0) this.#report({ kind: "left-out", conv, users });
  }

  #fail(pending: PendingChange, error: Error): void {
    const change = { ...pending, error: { ...error, message: error.message } };
    this.#setFailed([...this.#stored(), change].slice(-FAILED_MAX));
    this.#report({ kind: "failed", change });
  }

  /** Another tab may have added some. Without a working storage, it is those in memory. */
  #stored(): readonly FailedChange[] {
    return readJson<FailedChange[]>(this.#storage, FAILED_KEY) ?? this.#failed ?? [];
  }

  #setFailed(failed: readonly FailedChange[]): void {
    this.#failed = failed;
    this.#storage.write(FAILED_KEY, failed.length > 0 ? JSON.stringify(failed) : undefined);
    this.changed();
  }

  #report(outcome: ChangeOutcome): void {
    for (const listener of [...this.#listeners]) listener(outcome);
  }
}

function usersOf(command: PendingChange["command"]): readonly string[] {
  return command["users"] as readonly string[];
}
