/** An open room that the user views without being a member: its name, its messages, and the button that joins it. */
import type { ChatClient, RoomState } from "chatcells";
import { causeOf, followRoom, OPENING_ROOM, type RoomFollower } from "chatcells/ui";
import { batched, h, iconButton, setText } from "./dom.ts";
import { attempt } from "./notice.ts";
import { avatar } from "./people.ts";
import { goToList } from "./place.ts";
import { RoomList } from "./room-list.ts";

export class RoomView {
  readonly place: string;
  readonly #chat: ChatClient;
  readonly #element: HTMLElement;
  readonly #follower: RoomFollower;
  readonly #list: RoomList;
  readonly #name = h("h1", { dir: "auto" });
  readonly #viewers = h("p");
  readonly #status = h("p", { role: "status" });
  readonly #join = h("button", { type: "button", class: "primary", onclick: () => void this.#joinRoom() }, "Join");
  #state: RoomState = OPENING_ROOM;
  #isClosed = false;

  /** `show` puts it into the page. It is called only if `place` turns out to be a room that the user may view or join. */
  constructor(chat: ChatClient, place: string, show: (element: HTMLElement) => void) {
    this.#chat = chat;
    this.place = place;
    this.#list = new RoomList(chat, place, () => this.#follower.loadOlder());
    const header = h(
      "header",
      { class: "bar" },
      iconButton("back", "Back to all chats", goToList),
      h("span", { class: "face" }, avatar(place)),
      h("div", { class: "title" }, this.#name, this.#viewers),
    );
    this.#element = h("main", { class: "conversation" }, header, this.#list.element, h("div", { class: "joining" }, this.#status, this.#join));
    const updateSoon = batched(() => this.update());
    this.#follower = followRoom(chat, place, (state) => {
      this.#state = state;
      if (!this.#element.isConnected && (state.status !== "ended" || isForMembers(state))) show(this.#element);
      updateSoon();
    });
  }

  update(): void {
    if (this.#isClosed || !this.#element.isConnected) return;
    const { viewers, status, error } = this.#state;
    const [name, isClosed] = [this.#state.name || "Room", status === "ended" && !isForMembers(this.#state)];
    const invitation = status === "ended" ? "Only members can read this room." : "You are viewing this room. Join it to write and react.";
    this.#element.setAttribute("aria-label", name);
    setText(this.#name, name);
    setText(this.#viewers, status === "ended" ? "" : `${viewers.toLocaleString()} viewing`);
    setText(this.#status, isClosed ? causeOf(error) : invitation);
    this.#join.hidden = isClosed;
    this.#list.update(this.#state);
  }

  close(): void {
    this.#isClosed = true;
    this.#follower.close();
    this.#list.close();
  }

  /** The page opens the conversation when the client lists it. */
  async #joinRoom(): Promise<void> {
    this.#join.disabled = true;
    await attempt("join the room", this.#chat.join(this.place));
    this.#join.disabled = false;
  }
}

/** An open room that does not show its history. Only the text tells this refusal from that of a removed user. */
function isForMembers({ error }: RoomState): boolean {
  return error?.message.includes("open history") ?? false;
}
