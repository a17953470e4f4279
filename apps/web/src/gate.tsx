/** Shows a user's chats only while the sign-in is valid, and removes the user from the browser at a sign-out, a revocation or a ban. */
import { type ChatClient, openClient, type SignOutReason } from "chatcells";
import { browserStorage, Confirm, clearBrowserStorage, useUi } from "chatcells/react-dom";
import { modelsOf } from "chatcells/ui";
import type { ReactElement } from "react";
import { App } from "./app.tsx";
import { fallbackUrls } from "./gateways.ts";
import type { Identity } from "./identity.ts";
import { endNotifications } from "./push.ts";
import { root, showFailure, showLocked, showSignedOut, showSigningOut, showWaiting } from "./screens.tsx";
import { forgetUser } from "./storage.ts";

/** Chats that open sooner appear without a screen before them. */
const BLANK_MS = 200;
const EXPLANATION = "Signing out removes your chats and drafts from this browser, in all tabs. Sent messages return when you sign in again.";

export async function openGate(identity: Identity): Promise<void> {
  const waiting = setTimeout(showWaiting, BLANK_MS);
  try {
    const isAdmitted = await identity.check();
    const problem = identity.problem();
    if (problem === undefined) guard(identity, await openChat(identity), isAdmitted);
    else lock(identity, problem);
  } finally {
    clearTimeout(waiting);
  }
}

function guard(identity: Identity, chat: ChatClient, isAdmitted: boolean): void {
  let isShown = false;
  const signOut = (reason: SignOutReason): void => {
    unlisten();
    void removeUser(identity, chat, reason);
  };
  const update = (): void => {
    const { connection, signedOut } = chat;
    const refusal = connection.state === "stopped" && connection.why === "token" ? connection.message : undefined;
    const problem = refusal === undefined ? identity.problem() : "The server did not accept your sign-in. Sign in to your application and open the chat again.";
    if (signedOut) {
      signOut(signedOut);
    } else if (problem !== undefined) {
      if (refusal !== undefined) identity.admission.refuse();
      unlisten();
      // The tab of the next sign-in can take over the outbox only from a closed client.
      chat.close({ timeoutMs: 0 }).catch(console.error);
      lock(identity, problem, refusal);
    } else if (!isShown && (isAdmitted || connection.state === "live")) {
      isShown = true;
      identity.admission.accept();
      root.render(<App chat={chat} identity={identity} askToSignOut={() => signOutDialog(chat, () => signOut("user"))} />);
    } else if (!isShown && connection.state === "stopped") {
      showFailure("The chat could not connect.", connection.message);
    }
  };
  const unlisten = chat.listen(({ kind }) => kind === "connection" && update());
  if (!isAdmitted) showWaiting();
  update();
}

async function openChat({ user, token }: Identity): Promise<ChatClient> {
  const base = new URL(".", location.href);
  // Clusters under different paths of one origin must not share an outbox.
  const database = base.pathname === "/" ? "chatcells" : `chatcells:${base.pathname}`;
  const chat = await openClient({ user, token, urls: [base.href], fallbackUrls, database });
  modelsOf(chat, () => browserStorage(chat, database));
  return chat;
}

/** The data stays for the next sign-in. Only a user whom the server once accepted here can remove it. */
function lock(identity: Identity, problem: string, detail?: string): void {
  showLocked(problem, detail, identity.admission.isAccepted && <LockedSignOut identity={identity} />);
}

function LockedSignOut({ identity }: { identity: Identity }): ReactElement {
  const { show, attempt } = useUi();
  const ask = async (): Promise<void> => {
    const chat = await openChat(identity);
    show(await signOutDialog(chat, () => void removeUser(identity, chat, "user"), () => void chat.close({ timeoutMs: 0 }).catch(console.error)));
  };
  return <button type="button" onClick={({ detail }) => detail < 2 && attempt("sign out", ask())}>Sign out</button>;
}

/** It warns about the messages that a sign-out would discard. */
async function signOutDialog(chat: ChatClient, onYes: () => void, onNo?: () => void): Promise<ReactElement> {
  const unsent = await chat.countUnsent();
  const [one, many] = chat.pendingChanges().length > 0 ? ["change", "messages and changes"] : ["message", "messages"];
  const warning = unsent === 0 ? "" : `${unsent === 1 ? `1 ${one} has` : `${unsent} ${many} have`} not been sent, and will be lost. `;
  return <Confirm question="Sign out?" yes={unsent === 0 ? "Sign out" : "Discard and sign out"} onYes={onYes} onNo={onNo}>{warning + EXPLANATION}</Confirm>;
}

async function removeUser({ user, admission }: Identity, chat: ChatClient, reason: SignOutReason): Promise<void> {
  showSigningOut();
  admission.withdrawAll();
  forgetUser(user);
  // With the development sign-in, a reload would sign the name in the address in again.
  history.replaceState(null, "", location.pathname);
  // A push service that cannot be reached must not delay the sign-out.
  endNotifications(user).catch((error) => console.warn("failed to end notifications:", error));
  try {
    // The drafts go at once, because the user may close the tab while the server is not responding.
    const [{ discarded }] = await Promise.all([chat.signOut({ discardUnsent: true }), clearBrowserStorage(user)]);
    showSignedOut(reason, discarded);
  } catch (error) {
    showFailure("Your chats could not be removed from this browser. Clear this site's data in the browser's settings.", (error as Error).message);
  }
}
