/** The signed-in user's client and stored data, from the start of the app to a sign-out that removes them. */
import type { ChatClient } from "chatcells";
import { openNativeClient, type Preview, type SqliteStore, sqliteStore } from "chatcells/react-native";
import { UserError } from "chatcells/ui";
import { addNetworkStateListener } from "expo-network";
import { deleteDatabaseAsync, openDatabaseAsync } from "expo-sqlite";
import { type Account, developmentToken, isSameUser } from "./account";
import { clearCache, loadAccount, saveAccount } from "./device";
import { clearNotifications } from "./notifications";

const DATABASE = "chatcells.db";
const SIGN_IN_TIME_MAX_MS = 10_000;

export type Phase =
  | { readonly kind: "loading"; readonly preview?: Preview }
  | { readonly kind: "out"; readonly reason?: string | undefined }
  | { readonly kind: "in"; readonly account: Account; readonly chat: ChatClient }
  | { readonly kind: "broken" };

const REASONS = { user: undefined, revoked: "You were signed out.", banned: "Your account is banned." };

export class Session {
  phase: Phase = { kind: "loading" };
  readonly #listeners = new Set<() => void>();
  #open: { readonly chat: ChatClient; readonly store: SqliteStore } | undefined;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Needs no network. */
  async start(): Promise<void> {
    try {
      await this.#close();
      const account = await loadAccount(DATABASE);
      if (account) return this.#enter(account, await this.#connect(account, (preview) => this.#show({ kind: "loading", preview })));
      // The app may have been killed during a sign-out.
      await this.#erase();
      this.#show({ kind: "out" });
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Keeps the account only if the server accepts it. A new token in the place of an expired one keeps the messages and the outbox. */
  async signIn(account: Account): Promise<void> {
    const current = this.phase.kind === "in" ? this.phase : undefined;
    const isRenewal = current?.chat.connection.state === "stopped" && isSameUser(current.account, account);
    if (current && !isRenewal) throw new UserError("You are signed in as {user}. Sign out first.", { user: current.account.user });
    if (account.token === undefined) await developmentToken(account);
    await this.#close();
    try {
      const chat = await this.#connect(account);
      await chat.ready({ timeoutMs: SIGN_IN_TIME_MAX_MS }).catch((cause) => {
        const refusal = chat.banned ? REASONS.banned : "The server did not accept this sign-in.";
        throw new UserError(chat.connection.state === "stopped" ? refusal : "The server did not answer. Check the address and your connection.", {}, { cause });
      });
      await saveAccount(account);
      this.#enter(account, chat);
    } catch (error) {
      await this.#close();
      if (!current) await this.#erase();
      throw error;
    }
  }

  /** `undefined`: the store is not open. */
  async countUnsent(): Promise<number | undefined> {
    return this.#open?.chat.countUnsent();
  }

  /** Discards unsent messages, so warn the user first. */
  async signOut(): Promise<void> {
    const chat = this.#open?.chat;
    this.#show({ kind: "loading" });
    try {
      // First, so that the next start finishes an interrupted sign-out.
      await saveAccount(undefined);
      const result = await chat?.signOut({ discardUnsent: true });
      await this.#close();
      await this.#erase();
      const reason = await clearNotifications({ isRegistered: !result?.pushRemoved }).then(
        () => chat?.signedOut && REASONS[chat.signedOut],
        (error) => {
          console.warn("failed to end the notifications:", error);
          return "You are signed out, but this device may still get notifications. Turn them off in the system settings.";
        },
      );
      this.#show({ kind: "out", reason });
    } catch (error) {
      this.#fail(error);
    }
  }

  async #connect(account: Account, onPreview?: (preview: Preview) => void): Promise<ChatClient> {
    const store = await sqliteStore(await openDatabaseAsync(DATABASE));
    const token = account.token ?? (() => developmentToken(account));
    const chat = await openNativeClient({ urls: [account.server], user: account.user, token, store, watchNetwork: addNetworkStateListener, onPreview });
    this.#open = { chat, store };
    return chat;
  }

  #enter(account: Account, chat: ChatClient): void {
    this.#show({ kind: "in", account, chat });
    // A revocation or a ban.
    chat.listen(() => chat.signedOut && this.phase.kind === "in" && this.signOut());
  }

  async #close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.chat.close({ timeoutMs: 0 });
    await open?.store.closed;
  }

  async #erase(): Promise<void> {
    // Deleting a database that does not exist is an error.
    await (await openDatabaseAsync(DATABASE)).closeAsync();
    await deleteDatabaseAsync(DATABASE);
    clearCache();
  }

  #fail(error: unknown): void {
    console.warn("failed to access the app's data:", error);
    this.#show({ kind: "broken" });
  }

  #show(phase: Phase): void {
    this.phase = phase;
    for (const listener of this.#listeners) listener();
  }
}
