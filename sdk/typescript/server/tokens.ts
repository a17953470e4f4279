/** Signs user tokens with the cluster's shared secret. */
import { createHmac } from "node:crypto";

const USER_LEN_MAX = 128;
const HOUR_MS = 3_600_000;
const TTL_MAX_MS = 366 * 24 * HOUR_MS;

/** Pass `issuer`, `audience` and `userClaim` if `spec.tokens` sets them. */
export interface TokenOptions {
  /** From 1 second to 366 days. The default is one hour. */
  ttlMs?: number;
  issuer?: string;
  audience?: string;
  userClaim?: string;
}

/** Returns an HS256 JSON Web Token for `user`, without a request. `secret` is the text of the cluster's token key. */
export function signToken(secret: string, user: string, { ttlMs = HOUR_MS, issuer, audience, userClaim = "sub" }: TokenOptions = {}): string {
  if (typeof secret !== "string" || !secret.trim()) throw new TypeError("secret must be a non-empty string");
  if (typeof user !== "string" || !/^[^\p{Cc}\p{Surrogate}]+$/u.test(user) || Buffer.byteLength(user) > USER_LEN_MAX) {
    throw new TypeError(`user must be 1 to ${USER_LEN_MAX} bytes without control characters`);
  }
  if (!(ttlMs >= 1000 && ttlMs <= TTL_MAX_MS)) throw new RangeError("ttlMs must be between 1 second and 366 days");
  const iat = Math.floor(Date.now() / 1000);
  const claims = { [userClaim]: user, iat, exp: iat + Math.floor(ttlMs / 1000), iss: issuer, aud: audience };
  const signed = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret.trim()).update(signed).digest("base64url")}`;
}
