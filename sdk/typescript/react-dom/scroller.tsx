/** Connects a message window to the screen: it performs the window's scroll requests, keeps what is being read in its place, and reports what is shown. */
import { Component, createRef, type ReactElement, type ReactNode } from "react";
import { batched, defined, firstIndex, type MessageWindow, type Scroll } from "../ui/index.ts";
import { onLongPress } from "./long-press.ts";
import { focusItem, offerStop } from "./roving.ts";

/** Closer than this to an edge, the next messages come in. */
const EDGE_PX = 800;
/** A user who is this close to the end sees new messages come in. */
const END_PX = 40;
const HIGHLIGHT_MS = 1_500;

interface ScrollerProps {
  readonly window: MessageWindow;
  readonly scroll: Scroll;
  readonly children: ReactNode;
}

type Anchor = { readonly row: Element; readonly top: number } | null;

/** A class, because no hook can measure the page just before React changes it. */
export class Scroller extends Component<ScrollerProps> {
  readonly #ref = createRef<HTMLDivElement>();
  readonly #reportSoon = batched(() => this.#report());
  #ending = new AbortController();
  #isInView = true;

  override componentDidMount(): void {
    const element = this.#element;
    this.#ending = new AbortController();
    const { signal } = this.#ending;
    // When the window or the composer changes its size, the newest message stays in view.
    const resized = new ResizeObserver(() => {
      if (this.props.window.state.isAtEnd) element.scrollTop = element.scrollHeight;
      this.#reportSoon();
    });
    const appeared = new IntersectionObserver((entries) => {
      this.#isInView = entries.at(-1)?.isIntersecting ?? true;
      this.#reportSoon();
    });
    for (const observer of [resized, appeared]) {
      observer.observe(element);
      signal.addEventListener("abort", () => observer.disconnect());
    }
    resized.observe(defined(element.firstElementChild));
    for (const event of ["focus", "visibilitychange"]) addEventListener(event, this.#reportSoon, { signal });
    // Links keep the browser's own menu, and a finger rests on a player to seek.
    onLongPress(element, (target) => (target.closest(".bubble") && !target.closest("a, audio, video") ? target.closest(".message") : null), openMenuOf, signal);
    this.#settle(null, true);
  }

  override getSnapshotBeforeUpdate(before: ScrollerProps): Anchor {
    const row = before.scroll === this.props.scroll ? this.#shown()[0] : undefined;
    return row ? { row, top: row.getBoundingClientRect().top } : null;
  }

  override componentDidUpdate(before: ScrollerProps, _: unknown, anchor: Anchor): void {
    this.#settle(anchor, before.scroll !== this.props.scroll);
  }

  override componentWillUnmount(): void {
    this.#ending.abort();
  }

  override render(): ReactElement {
    return <div ref={this.#ref} className="scroller" onScroll={this.#reportSoon}>{this.props.children}</div>;
  }

  get #element(): HTMLDivElement {
    return defined(this.#ref.current);
  }

  #settle(anchor: Anchor, isRequested: boolean): void {
    const [element, { scroll }] = [this.#element, this.props];
    if (anchor?.row.isConnected) element.scrollTop += anchor.row.getBoundingClientRect().top - anchor.top;
    if (isRequested) this.#perform(scroll);
    offerStop(element, [...element.querySelectorAll<HTMLElement>(".message")].at(-1));
    // After a jump, the window does not know yet whether the end is in view.
    if (isRequested && scroll.to !== "end") this.#report();
    else this.#reportSoon();
  }

  /** It does not use `scrollIntoView`, which would also scroll the page around the chat. */
  #perform(scroll: Scroll): void {
    const element = this.#element;
    const row = scroll.to === "end" ? null : element.querySelector<HTMLElement>("cseq" in scroll ? `[data-cseq="${scroll.cseq}"]` : ".new");
    const margin = row && scroll.to === "hit" ? Math.max(0, element.clientHeight - row.offsetHeight) / 2 : 0;
    element.scrollTop += row ? row.getBoundingClientRect().top - element.getBoundingClientRect().top - margin : element.scrollHeight;
    if (scroll.to !== "hit" || !row) return;
    row.animate({ backgroundColor: [getComputedStyle(row).getPropertyValue("--chat-accent-soft"), "transparent"] }, HIGHLIGHT_MS);
    focusItem(element, row);
  }

  /** The messages that are on the screen at least in part. */
  #shown(): HTMLElement[] {
    const rows = [...this.#element.querySelectorAll<HTMLElement>(".message")];
    const { top, bottom } = this.#element.getBoundingClientRect();
    return rows.slice(firstIndex(rows, (row) => row.getBoundingClientRect().bottom > top), firstIndex(rows, (row) => row.getBoundingClientRect().top >= bottom));
  }

  #report(): void {
    const element = this.#ref.current;
    if (!element?.clientHeight) return;
    const { scrollTop, scrollHeight, clientHeight } = element;
    const [below, edge] = [scrollHeight - scrollTop - clientHeight, element.getBoundingClientRect().bottom + END_PX];
    const shown = this.#shown().filter(({ dataset }) => dataset["cseq"]);
    const cseqOf = (row: HTMLElement | undefined): number | undefined => row && Number(row.dataset["cseq"]);
    this.props.window.viewed({
      scroll: this.props.scroll,
      first: cseqOf(shown[0]),
      last: cseqOf(shown.filter((row) => row.getBoundingClientRect().bottom <= edge).at(-1)),
      isNearStart: scrollTop < EDGE_PX,
      isNearEnd: below < EDGE_PX,
      isAtEnd: below <= END_PX,
      isWatched: this.#isInView && document.visibilityState === "visible" && document.hasFocus() && isVisible(element),
    });
  }
}

/** False if it is not displayed, or a thread covers it on a narrow screen. */
export function isVisible(element: Element | null): boolean {
  return element?.checkVisibility({ visibilityProperty: true }) ?? false;
}

export function openMenuOf(message: Element | null): void {
  if (!document.querySelector(".chatcells .menu:popover-open")) message?.querySelector<HTMLElement>(".message-menu")?.click();
}
