/** Who signs in to which server. Every value here comes from a form or a link, so each is checked. */
import { claimsOf, isUserId, UserError } from "chatcells/ui";

export interface Account {
  /** A base URL with a final slash. */
  readonly server: string;
  readonly user: string;
  /** Absent for the development sign-in, which gives a token for any name. */
  readonly token?: string;
}

export const SERVER_LEN_MAX = 256;
export const TOKEN_LEN_MAX = 8192;
const TOKEN_TIME_MAX_MS = 10_000;
/** Loopback and the private IPv4 ranges, where a development cluster has no certificate. */
const LOCAL_HOST = /^(localhost|\[::1\]|(127\.\d+|10\.\d+|192\.168|172\.(1[6-9]|2\d|3[01]))\.\d+\.\d+)$/;

export function accountByToken(server: string, text: string): Account {
  const token = text.trim();
  if (token.length > TOKEN_LEN_MAX) throw new UserError(`A token has at most ${TOKEN_LEN_MAX} characters.`);
  const { sub, exp = Infinity } = claimsOf(token);
  if (typeof sub !== "string" || !isUserId(sub)) throw new UserError("This is not a token: it names no user.");
  if (exp * 1000 <= Date.now()) throw new UserError("This token has expired.");
  return { server: serverOf(server), user: sub, token };
}

export function accountByName(server: string, name: string): Account {
  if (!isUserId(name.trim())) throw new UserError("Enter a shorter name.");
  return { server: serverOf(server), user: name.trim() };
}

export function isSameUser(one: Account, other: Account): boolean {
  return one.server === other.server && one.user === other.user;
}

export async function developmentToken({ server, user }: Account): Promise<string> {
  const request = { method: "POST", body: JSON.stringify({ user }), signal: AbortSignal.timeout(TOKEN_TIME_MAX_MS) };
  const response = await fetch(`${server}v1/token`, request).catch((cause) => {
    throw new UserError("The server did not answer, or it has no development sign-in for this app. Check the address, or use a token.", {}, { cause });
  });
  if (!response.ok) throw new UserError("The server refused the development sign-in. Use a token.");
  return ((await response.json()) as { token: string }).token;
}

function serverOf(text: string): string {
  // Plain ASCII and no user name, so that the address cannot pose as another one.
  const [, scheme = "https://", host, port = "", path = ""] = /^(https?:\/\/)?([a-z0-9.-]+|\[[0-9a-f:]+\])(:\d{1,5})?(\/[\w./~-]*)?$/i.exec(text.trim()) ?? [];
  if (host === undefined || text.length > SERVER_LEN_MAX) throw new UserError("Enter the server's address, such as https://chat.example.org.");
  if (scheme.toLowerCase() === "http://" && !LOCAL_HOST.test(host)) throw new UserError("This address must start with https://, or the network could read your token.");
  return `${(scheme + host).toLowerCase()}${port}${path.replace(/\/?$/, "/")}`;
}
