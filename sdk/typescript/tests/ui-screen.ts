/** A view of a message window without a renderer: 17 messages fit its screen. */
import { History, MessageWindow, type Scroll, type Viewport } from "../ui/index.ts";
import type { Rig } from "./ui-rig.ts";

const HEIGHT = 17;

export class Screen {
  readonly window: MessageWindow;
  /** The `cseq` of each message that the user could see. */
  readonly seen = new Set<number>();
  #scroll: Scroll | undefined;
  #top = 0;

  constructor(rig: Rig, place: string) {
    this.window = rig.show(new MessageWindow(rig.models, new History(rig.models, place)));
  }

  /** Renders the state, scrolls by so many messages, and reports what it shows. */
  draw(by = 0, isWatched = true): Viewport {
    const { rows, scroll } = this.window.state;
    const cseqs = rows.flatMap((row) => (row.kind === "message" ? (row.message.cseq ?? []) : []));
    const unread = rows[rows.findIndex(({ kind }) => kind === "new") + 1];
    if (scroll !== this.#scroll) this.#top = "cseq" in scroll ? scroll.cseq : scroll.to === "unread" && unread?.kind === "message" ? (unread.message.cseq ?? 0) : Infinity;
    this.#scroll = scroll;
    const at = Math.max(0, Math.min(cseqs.length - HEIGHT, cseqs.filter((cseq) => cseq < this.#top).length + by));
    const shown = cseqs.slice(at, at + HEIGHT);
    this.#top = shown[0] ?? 0;
    if (isWatched) for (const cseq of shown) this.seen.add(cseq);
    const below = cseqs.length - at - shown.length;
    const viewport = { scroll, first: shown[0], last: shown.at(-1), isNearStart: at < HEIGHT, isNearEnd: below < HEIGHT, isAtEnd: below === 0, isWatched };
    this.window.viewed(viewport);
    return viewport;
  }
}
