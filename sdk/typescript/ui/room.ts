/** Follows a room for a user interface, which has no use for a rejected promise: it waits for a connection, and shows a refusal as a state. */
import type { ChatClient, Refusal, RoomState, ViewedRoom } from "../client/types.ts";
import { MessageSource } from "./message-source.ts";
import { batched, type Stop } from "./model.ts";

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

/** An open room that does not show its history. Only the text tells this refusal from that of a removed user. */
export function isForMembers({ error }: RoomState): boolean {
  return error?.message.includes("open history") ?? false;
}

/** The messages of a room, for a message window. It views the room while the window has a subscriber. */
export class RoomSource extends MessageSource {
  room: RoomState = OPENING_ROOM;
  readonly #chat: ChatClient;
  #follower: RoomFollower | undefined;

  constructor(chat: ChatClient, conv: string) {
    super(conv);
    this.#chat = chat;
  }

  override get start(): number {
    return this.room.hasOlder ? (this.messages[0]?.cseq ?? 0) : 0;
  }

  listen(changed: () => void): Stop {
    const changedSoon = batched(changed);
    this.#follower = followRoom(this.#chat, this.place, (room) => {
      this.room = room;
      changedSoon();
    });
    return this.#follower.close;
  }

  refresh(): void {
    this.messages = this.room.messages;
  }

  override async loadOlder(): Promise<boolean> {
    const first = this.messages[0];
    if (!this.room.hasOlder) return false;
    this.error = await this.#follower?.loadOlder().then(
      () => undefined,
      (error: unknown) => error,
    );
    this.refresh();
    return this.messages[0]?.cseq !== first?.cseq;
  }
}
