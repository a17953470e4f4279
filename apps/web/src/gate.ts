/** Shows a user's chats only while the sign-in is valid, and removes the user from the browser at a sign-out, a revocation or a ban. */
import { openClient } from "chatcells";
import type { ChatClient, SignOutReason } from "chatcells";
import { App } from "./app.ts";
import { fallbackUrls } from "./gateways.ts";
import type { Identity } from "./identity.ts";
import { attempt } from "./notice.ts";
import { endNotifications } from "./push.ts";
import { showFailure, showLocked, showSignedOut, showWaiting } from "./sign-in-status.ts";
import { confirmSignOut } from "./sign-out-dialog.ts";
import { forgetUser } from "./storage.ts";
import { dropTrays } from "./upload-tray.ts";

export async function openGate(identity: Identity): Promise<void> {
  showWaiting();
  const isAdmitted = await identity.check();
  const problem = identity.problem();
  if (problem !== undefined) return lock(identity, problem);
  new Gate(identity, await openChat(identity), isAdmitted);
}

class Gate {
  readonly #identity: Identity;
  readonly #chat: ChatClient;
  readonly #unlisten: () => void;
  #app: App | undefined;

  constructor(identity: Identity, chat: ChatClient, isAdmitted: boolean) {
    this.#identity = identity;
    this.#chat = chat;
    this.#unlisten = chat.listen(({ kind }) => kind === "connection" && this.#update(false));
    this.#update(isAdmitted);
  }

  #update(isAdmitted: boolean): void {
    const { connection, signedOut } = this.#chat;
    const isRefused = connection.state === "stopped" && connection.why === "token";
    const problem = isRefused ? `The server did not accept your sign-in: ${connection.message}` : this.#identity.problem();
    if (signedOut) {
      this.#signOut(signedOut);
    } else if (problem !== undefined) {
      if (isRefused) this.#identity.admission.refuse();
      this.#close();
      // The tab of the next sign-in can take over the outbox only from a closed client.
      void this.#chat.close({ timeoutMs: 0 }).catch(console.error);
      lock(this.#identity, problem);
    } else if (isAdmitted || connection.state === "live") {
      this.#admit();
    } else if (connection.state === "stopped" && !this.#app) {
      showFailure(connection.message);
    }
  }

  #admit(): void {
    if (this.#app) return;
    this.#identity.admission.accept();
    const signOut = async (): Promise<void> => {
      if (await confirmSignOut(this.#chat)) this.#signOut("user");
    };
    this.#app = new App(this.#chat, this.#identity, () => void attempt("sign out", signOut()));
  }

  #signOut(reason: SignOutReason): void {
    this.#close();
    void removeUser(this.#identity, this.#chat, reason);
  }

  #close(): void {
    this.#unlisten();
    this.#app?.close();
    dropTrays();
  }
}

function openChat({ user, token }: Identity): Promise<ChatClient> {
  const base = new URL(".", location.href);
  // Clusters under different paths of one origin must not share an outbox.
  const database = base.pathname === "/" ? "chatcells" : `chatcells:${base.pathname}`;
  return openClient({ user, token, urls: [base.href], fallbackUrls, database });
}

/** The data stays for the next sign-in. Only a user whom the server once accepted here can remove it. */
function lock(identity: Identity, problem: string): void {
  const signOut = async (): Promise<void> => {
    const chat = await openChat(identity);
    if (await confirmSignOut(chat)) await removeUser(identity, chat, "user");
    else await chat.close({ timeoutMs: 0 });
  };
  showLocked(problem, identity.admission.isAccepted ? () => void attempt("sign out", signOut()) : undefined);
}

async function removeUser({ user }: Identity, chat: ChatClient, reason: SignOutReason): Promise<void> {
  showWaiting("Signing out…");
  forgetUser(user);
  // With the development sign-in, a reload would sign the name in the address in again.
  history.replaceState(null, "", location.pathname);
  // A push service that cannot be reached must not delay the sign-out.
  endNotifications(user).catch((error) => console.warn("failed to end notifications:", error));
  try {
    const { discarded } = await chat.signOut({ discardUnsent: true });
    showSignedOut(reason, discarded);
  } catch (error) {
    showFailure(`Your chats could not be removed from this browser (${(error as Error).message}). Clear this site's data in the browser's settings.`);
  }
}
