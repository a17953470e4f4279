/** What a deep link asks for. Its fields are in the fragment, which a browser never sends to a server. */
import { directWith, isUserId, UserError } from "chatcells/ui";
import { type Account, accountByToken, TOKEN_LEN_MAX } from "./account";

const LINK_LEN_MAX = 2 * TOKEN_LEN_MAX;

export type Link = { readonly account: Account } | { readonly conv: string };

/** `#server=…&token=…` signs in, `#to=USER` opens a direct chat, and `#in=ID` any other. `undefined`: it asks for nothing. */
export function parseLink(url: string): Link | undefined {
  if (url.length > LINK_LEN_MAX) throw new UserError(`A link has at most ${LINK_LEN_MAX} characters.`);
  const fields = new URLSearchParams((url.split("#")[1] ?? "").replaceAll("+", "%2B"));
  const [token, to, group] = [fields.get("token"), fields.get("to"), fields.get("in")];
  if (token !== null) return { account: accountByToken(fields.get("server") ?? "", token) };
  const target = to ?? group;
  if (target === null) return undefined;
  if (!isUserId(target)) throw new UserError("This link names no chat.");
  return { conv: to === null ? target : directWith(to) };
}
