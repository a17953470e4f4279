/** Follows a room for a user interface, which has no use for a rejected promise: it waits for a connection, and shows a refusal as a state. */
import type { ChatClient, Refusal, RoomState, ViewedRoom } from "../client/types.ts";

/** The pause before another attempt on a connection that is live. */
const RETRY_MS = 2000;

/** The state of a room before its view has begun. */
export const OPENING_ROOM: RoomState = { status: "catching-up", name: "", viewers: 0, messages: [], hasOlder: false };

export interface RoomFollower {
  loadOlder(): Promise<boolean>;
  close(): void;
}

/** Calls `changed` with each state after {@link OPENING_ROOM}, and never before it has returned. */
export function followRoom(chat: ChatClient, conv: string, changed: (state: RoomState) => void): RoomFollower {
  let room: ViewedRoom | undefined;
  let isClosed = false;
  let retry: ReturnType<typeof setTimeout> | undefined;
  const stop = chat.listen((update) => room && update.kind === "room" && update.conv === conv && changed(room.state));
  const open = async (): Promise<void> => {
    try {
      room = await chat.viewRoom(conv);
    } catch (error) {
      if (isClosed) return;
      const isFinal = (error as Partial<Refusal>).temporary === false || chat.connection.state === "stopped";
      if (isFinal) changed({ ...OPENING_ROOM, status: "ended", error: error as Error });
      else retry = setTimeout(open, RETRY_MS);
      return;
    }
    if (isClosed) room.close();
    else changed(room.state);
  };
  void open();
  return {
    loadOlder: async () => (await room?.loadOlder()) ?? false,
    close() {
      isClosed = true;
      stop();
      clearTimeout(retry);
      room?.close();
    },
  };
}
