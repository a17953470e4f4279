/** React hooks: those for the client's own state, and those for the models of `chatcells/ui`. */
export * from "./client.ts";
export * from "./models.ts";
