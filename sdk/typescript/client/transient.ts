/**
 * What the client holds only in memory: typing, presence, streamed text, signals and viewed rooms.
 *
 * It is loaded with `online.ts`, by the first frame or call that needs it, and likewise imports only types from the core.
 */
import { Company } from "./company.ts";
import type { Delta, Event, Transient } from "./frames.ts";
import { Recounts } from "./recounts.ts";
import { isUnused, type Remote, refused } from "./remote.ts";
import { Rooms } from "./rooms.ts";
import { Streams } from "./streams.ts";
import type { ChatClient } from "./types.ts";

export class Transients {
  readonly company: Company;
  readonly rooms: Rooms;
  readonly #state: Remote["state"];
  readonly #streams = new Streams();
  readonly #recounts: Recounts;

  /** `changed` has the driver take a step soon. */
  constructor(chat: Pick<ChatClient, "listen" | "ready">, remote: Remote, changed: () => void) {
    const { clock, effects, session, view } = remote.state;
    this.#state = remote.state;
    this.company = new Company(clock, effects);
    this.rooms = new Rooms(chat, remote, this.#streams, changed);
    this.#recounts = new Recounts(remote, changed);
    view.streamed = (conv, message) => this.#streams.apply(conv, message);
    chat.listen(({ kind }) => {
      if (kind !== "connection") return;
      if (session.signedOut) this.#streams.clear();
      this.rooms.connectionChanged();
    });
  }

  /** Takes a transient frame, or an event that the mailbox has applied. */
  take(frame: Transient | ({ readonly t: "ev" } & Event)): void {
    const { archive, effects } = this.#state;
    if (frame.t === "ev") this.#event(frame);
    else if (frame.t === "pres") this.company.present(frame.users);
    else if (frame.t === "delta") this.#delta(frame);
    else if (frame.t === "signal") effects.tell({ kind: "signal", conv: frame.conv, from: frame.from, data: frame.data });
    else if (frame.t === "viewed") this.rooms.get(frame.conv)?.take(frame);
    else if (frame.t === "unviewed") this.rooms.get(frame.conv)?.end(refused(404, "not_found", "the room was closed, or the user was removed"));
    else if (frame.from !== archive.user) this.company.types(frame.conv, frame.from);
  }

  /** Says that this user types, unless it was said just now, or the conversation does not exist yet. */
  typing(name: string): void {
    const { archive, session } = this.#state;
    const conv = archive.resolve(name);
    const frame = archive.get(conv) && this.company.typing(conv);
    if (frame) session.say(frame);
  }

  /** `data` is JSON text. */
  signal(name: string, data: string): void {
    const conv = this.#state.archive.resolve(name);
    if (!isUnused(conv)) this.#state.session.say({ t: "signal", conv, data: JSON.parse(data) });
  }

  #event(event: Event): void {
    if (event.k === "msg") this.company.typed(event.conv, event.from);
    if (event.k === "react") void this.#recounts.reacted(event.conv, event.cseq);
    if (event.k === "edit" || event.k === "del") this.#streams.end(event.conv, event.cseq);
  }

  #delta(delta: Delta): void {
    const { archive } = this.#state;
    const { conv, cseq } = delta;
    const room = this.rooms.get(conv);
    const copies = [archive.message(conv, cseq), room?.message(cseq)].filter((message) => message !== undefined);
    const isOver = copies.length > 0 && !copies.some(({ streaming }) => streaming);
    if (isOver || !this.#streams.take(delta)) return;
    if (archive.get(conv)) archive.touch(conv);
    room?.update();
  }
}
