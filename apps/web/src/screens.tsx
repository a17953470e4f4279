/** The page's root, and the screens that replace the chats while the user is not signed in. */
import type { SignOutReason } from "chatcells";
import { ChatFrame, TextField } from "chatcells/react-dom";
import { type ReactElement, type ReactNode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import { takesNames } from "./identity.ts";

/** A sign-in normally takes less. */
const PATIENCE_MS = 2_000;
/** As long as the server allows. */
const NAME_LEN_MAX = 128;
const SUGGESTIONS = ["alice", "bob", "carol"];
const HEADINGS: Record<SignOutReason, string> = { user: "You are signed out", revoked: "Your sign-in was revoked", banned: "You are banned from this chat" };

export const root = createRoot(document.body);

const retry = <button type="button" onClick={() => location.reload()}>Try again</button>;

/** The first screen: pick a name, or learn why that is not enough here. */
export async function showSignIn(): Promise<void> {
  const content = await takesNames().then(
    (isLocal) => (isLocal ? <NameForm /> : <TokenMissing />),
    () => <><p>The server is not responding.</p>{retry}</>,
  );
  show("Chatcells", content);
}

export function showWaiting(): void {
  show("Signing in…", <p role="status"><After ms={PATIENCE_MS}>The server is not responding. Your chats appear once it has confirmed your sign-in.</After></p>);
}

export function showSigningOut(): void {
  show("Signing out…", undefined);
}

export function showFailure(message: string, detail: string): void {
  show("Chatcells", <><p role="alert">{message}</p>{retry}<ForDevelopers><p>{detail}</p></ForDevelopers></>);
}

/** `signOut` is the button that removes the chats that remain in the browser. */
export function showLocked(problem: string, detail: string | undefined, signOut: ReactNode): void {
  show(
    "You are not signed in",
    <>
      <p role="alert">{problem}</p>
      {retry}
      {signOut && <p className="hint">Your chats and unsent messages stay in this browser until you sign out.</p>}
      {signOut}
      {detail && <ForDevelopers><p>{detail}</p></ForDevelopers>}
    </>,
  );
}

export function showSignedOut(reason: SignOutReason, discarded: number): void {
  const lost = discarded === 0 ? "" : discarded === 1 ? " 1 unsent message was discarded." : ` ${discarded} unsent messages were discarded.`;
  show(HEADINGS[reason], <><p role="alert">Your chats and drafts were removed from this browser.{lost}</p><a className="button" href="./">Sign in again</a></>);
}

/** Renders its children once it has been in the page for so long. */
export function After({ ms, children }: { ms: number; children: ReactNode }): ReactNode {
  const [isDue, setIsDue] = useState(false);
  useEffect(() => {
    const timer = setTimeout(setIsDue, ms, true);
    return () => clearTimeout(timer);
  }, [ms]);
  return isDue && children;
}

function show(heading: string, content: ReactNode): void {
  document.title = "Chatcells";
  root.render(
    <ChatFrame key={heading} isPage>
      <main className="sign-in">
        <img src="icon.svg" alt="" width={56} height={56} />
        <h1>{heading}</h1>
        {content}
      </main>
    </ChatFrame>,
  );
}

function NameForm(): ReactElement {
  // The name stays in the address, so that each window can have its own.
  const signedIn = (user: string): string => `?user=${encodeURIComponent(user)}${location.hash}`;
  const start = (form: FormData): void => {
    const user = String(form.get("user")).trim();
    if (user !== "") location.assign(signedIn(user));
  };
  return (
    <form action={start}>
      <TextField label="Your name" name="user" required autoFocus maxLength={NAME_LEN_MAX} autoComplete="username" />
      <button type="submit" className="primary">Start chatting</button>
      <p className="hint">This development cluster accepts any name without a password. Or choose one of these:</p>
      <p className="names">{SUGGESTIONS.map((user) => <a key={user} className="button" href={signedIn(user)}>{user}</a>)}</p>
    </form>
  );
}

function TokenMissing(): ReactElement {
  return (
    <>
      <p>This server requires a token. Sign in to your application and open the chat from there.</p>
      <ForDevelopers>
        <p>Add a JSON Web Token to the address: <code>{`${location.origin}${location.pathname}#token=…`}</code></p>
        <p>It needs <code>sub</code> (the user) and <code>exp</code>, signed with the cluster's secret. The page sends it only to the chat server.</p>
        <p>After a sign-out, this browser refuses the tokens that it has used. Issue a new one for each sign-in.</p>
      </ForDevelopers>
    </>
  );
}

function ForDevelopers({ children }: { children: ReactNode }): ReactElement {
  return <details><summary>For developers</summary>{children}</details>;
}
