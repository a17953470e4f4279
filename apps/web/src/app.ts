/** The signed-in page: list and conversation side by side, or one of them on a narrow screen; each change goes to who shows it. */
import type { ChatClient, Update } from "chatcells";
import { directWith, otherOf, placeOf } from "chatcells/ui";
import { openBlockedUsers } from "./blocked-users.ts";
import { ConnectionBar } from "./connection-bar.ts";
import { ConversationList } from "./conversation-list.ts";
import { ConversationView } from "./conversation-view.ts";
import { batched, h, iconButton } from "./dom.ts";
import { openNewGroup } from "./group.ts";
import type { Identity } from "./identity.ts";
import { openMenu, type Item } from "./menu.ts";
import { OWN_MENTIONS } from "./message-search.ts";
import { storeOf } from "./message-store.ts";
import { attempt } from "./notice.ts";
import { notificationItems, notify, renewPushes, updateTitle } from "./notifications.ts";
import { reportRefusal, updateUploadBars } from "./pending.ts";
import { avatar } from "./people.ts";
import { followPlace, goTo, goToList, hrefOf } from "./place.ts";
import { openProfileEditor } from "./profile-editor.ts";
import { appearance, displayName, onProfiles, startProfiles } from "./profiles.ts";
import { RoomView } from "./room-view.ts";
import { Unsent } from "./unsent.ts";
import { visibilityItem } from "./visibility.ts";
import { noConversations, welcome } from "./welcome.ts";

/** As many as the client may watch. */
const WATCHED_MAX = 200;
/** Times such as "Yesterday" grow old, and so do profiles. */
const REFRESH_MS = 60_000;
/** As in `page.css`. */
const NARROW = "(width < 45rem)";

export class App {
  readonly #chat: ChatClient;
  readonly #isLocal: boolean;
  readonly #editsProfile: () => boolean;
  readonly #list: ConversationList;
  readonly #unsent: Unsent;
  readonly #connection: ConnectionBar;
  readonly #main = h("div", { class: "main" });
  readonly #more: HTMLElement = iconButton("more", "More", () => openMenu("More", this.#more, this.#moreItems()));
  readonly #user: string;
  readonly #face = h("span", { class: "face" });
  readonly #name = h("h1", { dir: "auto" });
  #appearance = "";
  #open: ConversationView | undefined;
  /** The open place, if the user is not a member. It takes the place of {@link #open} once it turns out to be an open room. */
  #room: RoomView | undefined;
  /** The search result that the user has chosen, until its conversation is open. */
  #revealing: { readonly place: string; readonly cseq: number } | undefined;
  /** The open conversation was reached by a search result, so the results stay for the way back. */
  #isFromSearch = false;
  /** On a narrow screen, the search field appears only when the conversation has closed. */
  #isGoingToSearch = false;
  #watched = "";
  #hasBeenLive = false;
  #isClosed = false;
  readonly #signOut: () => void;
  readonly #updateList = batched(() => this.#refresh());

  constructor(chat: ChatClient, { user, isLocal, editsProfile }: Identity, signOut: () => void) {
    this.#signOut = signOut;
    this.#chat = chat;
    this.#isLocal = isLocal;
    this.#editsProfile = editsProfile;
    this.#user = user;
    // Others need the ID to start a chat.
    this.#name.title = user;
    startProfiles(chat, user);
    this.#list = new ConversationList(chat, noConversations(user, isLocal), (place, cseq) => this.#reveal(place, cseq));
    this.#unsent = new Unsent(chat);
    this.#connection = new ConnectionBar(chat);
    const side = h("div", { class: "side", "aria-label": "Chats" }, this.#header(), this.#list.element, this.#unsent.element);
    document.body.replaceChildren(this.#connection.element, h("div", { class: "app" }, side, this.#main));
    // A narrow screen shows the list alone, so it is the main content there.
    const narrow = matchMedia(NARROW);
    const setRole = (): void => side.setAttribute("role", narrow.matches ? "main" : "navigation");
    narrow.addEventListener("change", setRole);
    setRole();
    followPlace((place) => this.#show(place));
    chat.listen((change) => this.#changed(change));
    storeOf(chat).listen((conv) => this.#isOpen(conv) && this.#open?.updateMessages());
    for (const event of ["focus", "visibilitychange"]) addEventListener(event, () => this.#open?.markRead());
    onProfiles(() => this.#updateAll());
    setInterval(() => this.#updateAll(), REFRESH_MS);
    if (chat.connection.state === "live") this.#connectionChanged();
  }

  /** The sign-in has ended. Nothing is shown or marked as read afterwards. */
  close(): void {
    this.#isClosed = true;
    this.#open?.close();
    this.#open = undefined;
    this.#room?.close();
    document.body.classList.remove("in-conversation");
  }

  #updateAll(): void {
    this.#updateList();
    this.#open?.updateNames();
    this.#room?.update();
  }

  #updateHeader(): void {
    const current = appearance([this.#user]);
    if (current === this.#appearance) return;
    this.#appearance = current;
    this.#face.replaceChildren(avatar(directWith(this.#user)));
    this.#name.textContent = displayName(this.#user);
  }

  #header(): HTMLElement {
    return h(
      "div",
      { class: "bar" },
      this.#face,
      h("div", { class: "title" }, this.#name),
      iconButton("newGroup", "New group", () => openNewGroup(this.#chat)),
      this.#more,
    );
  }

  #moreItems(): Item[] {
    const { features } = this.#chat;
    const profile = { label: "Edit profile", choose: () => void attempt("load your profile", openProfileEditor(this.#chat, this.#user)) };
    const readAll = { label: "Mark all as read", choose: () => void attempt("mark all chats as read", this.#chat.markAllRead()) };
    return [
      ...(features.includes("profiles") && this.#editsProfile() ? [profile] : []),
      ...(features.includes("search") ? [{ label: "Mentions of me", choose: () => this.#list.find(OWN_MENTIONS) }] : []),
      ...(features.includes("views") ? [readAll, { label: "Blocked users", choose: () => openBlockedUsers(this.#chat) }] : []),
      ...notificationItems(this.#chat),
      visibilityItem(this.#chat, this.#more),
      ...(this.#isLocal ? [{ label: "Use another name", choose: () => location.assign("./") }] : []),
      { label: "Sign out", choose: this.#signOut },
    ];
  }

  #reveal(place: string, cseq: number): void {
    if (this.#open?.place === place) return void this.#open.jumpTo(cseq);
    this.#revealing = { place, cseq };
    goTo(place);
  }

  #searchIn(place: string): void {
    this.#list.find("", place);
    if (!matchMedia(NARROW).matches) return;
    this.#isFromSearch = this.#isGoingToSearch = true;
    goToList();
  }

  #show(place: string | undefined): void {
    if (this.#isClosed) return;
    const cseq = this.#revealing?.place === place ? this.#revealing?.cseq : undefined;
    this.#revealing = undefined;
    this.#isFromSearch = cseq !== undefined || (place === undefined && this.#isFromSearch);
    if (!this.#isFromSearch) this.#list.find("");
    this.#open?.close();
    this.#room?.close();
    this.#room = undefined;
    this.#open = place === undefined ? undefined : new ConversationView(this.#chat, place, this.#isLocal, { search: () => this.#searchIn(place), out: () => this.#tryRoom(place) });
    document.body.classList.toggle("in-conversation", place !== undefined);
    this.#main.replaceChildren(this.#open?.element ?? welcome(this.#chat.user, this.#isLocal));
    this.#open?.open(cseq);
    this.#list.select(place);
    if (this.#isGoingToSearch) this.#list.focus();
    this.#isGoingToSearch = false;
    this.#refresh();
  }

  #tryRoom(place: string): void {
    if (this.#room || !this.#chat.features.includes("apps")) return;
    this.#room = new RoomView(this.#chat, place, (element) => {
      this.#open?.close();
      this.#open = undefined;
      this.#main.replaceChildren(element);
    });
  }

  #refresh(): void {
    if (this.#isClosed) return;
    if (this.#room && this.#chat.conversation(this.#room.place)) {
      // The user has joined, or was added.
      if (!this.#open) return this.#show(this.#room.place);
      this.#room.close();
      this.#room = undefined;
    }
    // A push names a conversation by its id alone.
    const conversation = this.#open && this.#chat.conversation(this.#open.place);
    if (conversation && placeOf(conversation) !== this.#open?.place) return location.replace(hrefOf(placeOf(conversation)));
    this.#updateHeader();
    this.#list.update();
    this.#unsent.update();
    this.#open?.updateHeader();
    updateTitle(this.#chat);
    this.#watch();
  }

  /** Asks for the presence of who is on the screen, and not again for the same. */
  #watch(): void {
    const users = [this.#open && otherOf(this.#chat, this.#open.place), ...this.#chat.conversations().slice(0, WATCHED_MAX).map((conversation) => conversation.with ?? conversation.other)];
    const wanted = [...new Set(users)].filter((user) => user !== undefined && user !== this.#chat.user).slice(0, WATCHED_MAX) as string[];
    const watched = JSON.stringify([...wanted].sort());
    if (watched === this.#watched) return;
    this.#watched = watched;
    this.#chat.watch(wanted);
  }

  #changed(change: Update): void {
    if (this.#isClosed) return;
    switch (change.kind) {
      case "connection":
        return this.#connectionChanged();
      case "messages":
        if (!this.#chat.conversation(change.conv)) this.#updateList();
        return;
      case "room":
      case "signal":
        return;
      case "progress":
        return updateUploadBars(this.#chat, change.mid);
      case "refused":
        return reportRefusal(change.change, change.error);
      case "cleared":
        if (this.#isOpen(change.conv)) this.#open?.cleared();
        return this.#updateList();
      case "incoming":
        if (this.#isOpen(change.conv)) this.#open?.announcer.announce(change.message);
        return void notify(this.#chat, change.conv, change.message);
      default:
        this.#updateList();
    }
  }

  #connectionChanged(): void {
    this.#connection.update();
    this.#refresh();
    if (this.#chat.connection.state !== "live") return;
    this.#open?.updateNames();
    if (this.#hasBeenLive) this.#open?.reconnected();
    else {
      this.#open?.caughtUp();
      renewPushes(this.#chat);
    }
    this.#hasBeenLive = true;
  }

  #isOpen(conv: string): boolean {
    const place = this.#open?.place;
    return place !== undefined && (place === conv || this.#chat.conversation(place)?.id === conv);
  }
}
