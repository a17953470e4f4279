/** The backend SDK for Node.js, exported as `chatcells/server`. It uses an API key and secrets, so it must never reach a browser. */
export { ServerClient } from "./client.ts";
export * from "./errors.ts";
export type { ServerOptions } from "./http.ts";
export type * from "./models.ts";
export type { MessageStream } from "./stream.ts";
export { signToken, type TokenOptions } from "./tokens.ts";
export { type RequestHeaders, Verifier } from "./webhooks.ts";
