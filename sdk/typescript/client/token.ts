/** Checks the `token` option. */
import type { TokenProvider } from "./types.ts";

export function tokenProvider(token: string | TokenProvider): TokenProvider {
  if (typeof token === "function") return token;
  if (typeof token !== "string" || !token.trim()) throw new TypeError("token must be a non-empty string or a function");
  return () => token;
}
