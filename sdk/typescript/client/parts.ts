/** What a session is made of, and what comes out of it. */
import type { Archive } from "./archive.ts";
import type { Clock } from "./clock.ts";
import type { Effects } from "./effects.ts";
import type { Outbox } from "./outbox.ts";

/** Something that the driver is to do, in this order. */
export type Output =
  | { readonly do: "token" }
  | { readonly do: "connect"; readonly url: string }
  | { readonly do: "send"; readonly text: string }
  | { readonly do: "upload"; readonly mid: string }
  | { readonly do: "transient" }
  | { readonly do: "disconnect" };

/** A place in the mailbox. */
export interface Cursor {
  readonly ep: string;
  readonly useq: number;
}

export interface Parts {
  readonly clock: Clock;
  readonly effects: Effects;
  readonly archive: Archive;
  readonly outbox: Outbox;
}
