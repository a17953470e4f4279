/** The logic that the chat page and the React Native components share. It uses neither the DOM nor React. */
export * from "./arrange.ts";
export * from "./body.ts";
export * from "./claims.ts";
export * from "./defined.ts";
export * from "./failure.ts";
export * from "./group-notices.ts";
export * from "./highlight.ts";
export * from "./link-preview.ts";
export * from "./links.ts";
export * from "./people-match.ts";
export * from "./people.ts";
export * from "./permissions.ts";
export * from "./place.ts";
export * from "./profiles.ts";
export * from "./reactions.ts";
export * from "./room.ts";
export * from "./time.ts";
