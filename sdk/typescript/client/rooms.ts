/** The rooms that the application views. Several callers share the one view that a connection has of a room. */
import type { Remote } from "./remote.ts";
import { Room } from "./room.ts";
import type { Streams } from "./streams.ts";
import type { ChatClient, ViewedRoom } from "./types.ts";

/** A view, and how many callers hold it. */
interface Shared {
  readonly conv: string;
  readonly room: Room;
  readonly opened: Promise<void>;
  users: number;
}

export class Rooms {
  readonly #chat: Pick<ChatClient, "ready">;
  readonly #remote: Remote;
  readonly #streams: Streams;
  readonly #changed: () => void;
  /** A view that has ended can be here beside a later one of the same room. */
  readonly #all = new Set<Shared>();
  /** By room: the pending end of its previous view, which must not overtake the next one. */
  readonly #closing = new Map<string, Promise<unknown>>();

  constructor(chat: Pick<ChatClient, "ready">, remote: Remote, streams: Streams, changed: () => void) {
    this.#chat = chat;
    this.#remote = remote;
    this.#streams = streams;
    this.#changed = changed;
  }

  /** The view that has not ended. */
  get(conv: string): Room | undefined {
    return this.#find(conv)?.room;
  }

  async view(conv: string): Promise<ViewedRoom> {
    await this.#chat.ready();
    while (this.#closing.has(conv)) await this.#closing.get(conv);
    const shared = this.#find(conv) ?? this.#add(conv);
    const { room } = shared;
    shared.users++;
    let isOpen = true;
    const close = (): void => {
      if (isOpen && --shared.users === 0) this.#remove(shared);
      isOpen = false;
    };
    try {
      await shared.opened;
    } catch (error) {
      close();
      throw error;
    }
    return {
      conv,
      get state() {
        return room.state;
      },
      loadOlder: () => room.loadOlder(),
      close,
    };
  }

  connectionChanged(): void {
    const { connection } = this.#remote.state.session;
    for (const { room } of this.#all) {
      if (connection.state === "stopped") room.end(new Error(connection.message));
      else room.update();
    }
  }

  #find(conv: string): Shared | undefined {
    return [...this.#all].find((shared) => shared.conv === conv && !shared.room.isEnded);
  }

  #add(conv: string): Shared {
    const room = new Room(conv, this.#remote, this.#streams, () => {
      this.#remote.state.effects.tell({ kind: "room", conv });
      this.#changed();
    });
    const shared = { conv, room, opened: room.open(), users: 0 };
    this.#all.add(shared);
    return shared;
  }

  #remove(shared: Shared): void {
    const { conv, room } = shared;
    this.#all.delete(shared);
    const idle = room.close();
    if (this.#find(conv) || this.#closing.has(conv)) return;
    const unview = async (): Promise<void> => {
      await idle;
      // A view also ends with its connection.
      if (this.#remote.state.session.connection.state === "live") await this.#remote.ask({ t: "view", conv, on: false }).catch(() => {});
      this.#closing.delete(conv);
    };
    this.#closing.set(conv, unview());
  }
}
