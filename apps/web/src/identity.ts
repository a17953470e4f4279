/**
 * Who signs in, and what proves it.
 *
 * A local cluster, made for trying things, gives a token for any name: `?user=alice`. Everywhere else the application that people
 * sign in to opens this page with a token in the address: `#token=…`.
 */
import { claimsOf } from "chatcells/ui";
import { Admission } from "./admission.ts";
import { read, TOKEN_KEY, userKey, write } from "./storage.ts";

export interface Identity {
  readonly user: string;
  /** The server believes any name, so the page can be opened as somebody else. */
  readonly isLocal: boolean;
  readonly admission: Admission;
  readonly token: () => Promise<string>;
  /** Whether the chats may be shown before the client has connected. */
  readonly check: () => Promise<boolean>;
  /** Why there is no token, if trying again cannot help. */
  readonly problem: () => string | undefined;
  /** The server lets this user edit their profile. Known once a token has been fetched. */
  readonly editsProfile: () => boolean;
}

/** The proof of every development sign-in. */
const BY_NAME = "by name";
/** The end of a signature identifies its token, and is too short to restore it. */
const PROOF_LEN = 16;
/** How long the page waits for a development token before it starts offline. */
const CHECK_TIME_MAX_MS = 2_000;

let editsProfile = false;

export function identify(): Identity | undefined {
  const given = takeToken();
  if (given) write("session", TOKEN_KEY, given);
  const user = new URLSearchParams(location.search).get("user");
  if (user) return identity(user, true, new Admission(user, BY_NAME), () => localToken(user));
  const token = given || (read("session", TOKEN_KEY) ?? "");
  const { sub, exp } = claimsOf(token);
  if (!sub) return undefined;
  const admission = new Admission(sub, `${exp} ${token.slice(-PROOF_LEN)}`);
  if (admission.isWithdrawn) {
    write("session", TOKEN_KEY, undefined);
    return undefined;
  }
  admission.remember();
  return identity(sub, false, admission, async () => unexpired(token, exp));
}

/** Nothing but signing in again helps. */
class SignInNeeded extends Error {}

function identity(user: string, isLocal: boolean, admission: Admission, fetchToken: () => Promise<string>): Identity {
  let problem: string | undefined;
  /** From `check`, for the first connection. */
  let checked: string | undefined;
  const token = async (): Promise<string> => {
    try {
      return checked ?? (await fetchToken());
    } catch (error) {
      if (error instanceof SignInNeeded) problem = error.message;
      if (error instanceof SignInNeeded && isLocal) admission.refuse();
      throw error;
    } finally {
      checked = undefined;
    }
  };
  const check = async (): Promise<boolean> => {
    const late = new Promise<undefined>((resolve) => setTimeout(resolve, CHECK_TIME_MAX_MS));
    checked = await Promise.race([token().catch(() => undefined), late]);
    return problem === undefined && (admission.isAccepted || (isLocal && checked !== undefined));
  };
  return { user, isLocal, admission, token, check, problem: () => problem, editsProfile: () => editsProfile };
}

/** Out of the address at once: addresses are copied, shown and kept. */
function takeToken(): string | undefined {
  const fields = location.hash.slice(1).split("&");
  const token = fields.find((field) => field.startsWith("token="));
  if (token === undefined) return undefined;
  const others = fields.filter((field) => field !== token).join("&");
  history.replaceState(null, "", location.pathname + (others && `#${others}`));
  return token.slice("token=".length);
}

function unexpired(token: string, exp = Infinity): string {
  if (exp * 1_000 > Date.now()) return token;
  throw new SignInNeeded("Your sign-in has expired. Sign in to your application and open the chat again.");
}

/** A scale-in can remove the replica that signs this page in. Its last token remains valid on the others until it expires. */
async function localToken(user: string): Promise<string> {
  const key = userKey("token", user);
  try {
    const token = await tokenFor(user);
    write("session", key, token);
    return token;
  } catch (error) {
    const last = error instanceof SignInNeeded ? undefined : read("session", key);
    if (last !== undefined && (claimsOf(last).exp ?? 0) * 1_000 > Date.now()) return last;
    throw error;
  }
}

async function tokenFor(user: string): Promise<string> {
  const answer = await fetch("v1/token", { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ user }) });
  if (answer.status === 404) throw new SignInNeeded("This server requires a token. Sign in to your application and open the chat from there.");
  if (answer.status >= 500) throw new Error("the server failed to issue a token");
  if (!answer.ok) throw new SignInNeeded("The server did not accept this name.");
  const { token, edits_profile } = (await answer.json()) as { token: string; edits_profile?: boolean };
  editsProfile = edits_profile === true;
  return token;
}

/** Whether this server believes any name. */
export async function takesNames(): Promise<boolean> {
  return (await fetch("v1/token")).status !== 404;
}
