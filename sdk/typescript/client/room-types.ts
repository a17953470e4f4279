/** The types of a room that the user views without being a member. `types.ts` exports them. */
import type { ClientMessage } from "./types.ts";

/** A snapshot. Nothing of it is stored on the device. */
export interface RoomState {
  /** `catching-up` lasts from a disconnect or a lost frame until the messages are current again. `ended` is final. */
  readonly status: "live" | "catching-up" | "ended";
  readonly name: string;
  /** How many were viewing when this connection's view began. */
  readonly viewers: number;
  /** Ascending, at most the newest 5,000. */
  readonly messages: readonly ClientMessage[];
  /** Whether {@link ViewedRoom.loadOlder} can fetch more. */
  readonly hasOlder: boolean;
  /** Why it has ended: the room was closed, the user was removed, or the client has stopped. */
  readonly error?: Error;
}

export interface ViewedRoom {
  readonly conv: string;
  /** A `room` update reports each change. */
  readonly state: RoomState;
  /** Fetches the previous page, and resolves to whether more exist. */
  loadOlder(): Promise<boolean>;
  /** Ends the view, once every caller of `viewRoom` for this room has closed its own. */
  close(): void;
}
