/** Reads a token without verifying it. */

/** What a JWT says. Only the server can tell whether it is true. */
export function claimsOf(token: string): { readonly sub?: string; readonly exp?: number } {
  try {
    const claims = atob((token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(claims, (character) => character.charCodeAt(0));
    return JSON.parse(new TextDecoder().decode(bytes)) ?? {};
  } catch {
    return {};
  }
}
