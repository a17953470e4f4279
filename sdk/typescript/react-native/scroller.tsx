/** The scroll view of a message window: it performs the window's scroll requests, keeps its place when rows come and go, and reports what it shows. */
import { Component, createRef, type ReactElement, type ReactNode } from "react";
import { Platform, ScrollView, type ScrollViewInstance, StyleSheet, View, type ViewInstance, type ViewStyle } from "react-native";
import type { Scroll, Viewport, WindowRow, WindowState } from "../ui/message-window.ts";

/** iOS and Android scroll, and keep the place, on their own thread. Until they have, a measurement shows the old offset. */
const SETTLE_MS = 100;
const IS_WEB = Platform.OS === "web";
/** Within this distance from the end, the user sees the newest message. */
const END_DISTANCE = 24;
/** The header and the first day label are replaced when older messages come in, so they cannot hold the place. */
const KEEP_PLACE = { minIndexForVisible: 2 };

interface Props {
  readonly state: WindowState;
  readonly label: string;
  readonly header: ReactNode;
  readonly footer: ReactNode;
  readonly renderRow: (row: WindowRow) => ReactNode;
  readonly onViewed: (viewport: Omit<Viewport, "isWatched">) => void;
}

type Settling = { readonly cause: "placing" | "paging"; readonly timer: ReturnType<typeof setTimeout> };
type Anchor = { readonly key: string; readonly top: number } | null;

/** A class, because only `getSnapshotBeforeUpdate` sees the rows directly before they change. */
export class Scroller extends Component<Props> {
  readonly #list = createRef<ScrollViewInstance>();
  readonly #views = new Map<string, ViewInstance>();
  readonly #refs = new Map<string, (view: ViewInstance | null) => void>();
  #performed: Scroll | undefined;
  #settling: Settling | undefined;
  #offset = 0;

  override componentDidMount(): void {
    this.#sync();
  }

  override getSnapshotBeforeUpdate(before: Props): Anchor {
    const { rows } = this.props.state;
    if (!IS_WEB || before.state.rows === rows) return null;
    const [{ top }, kept] = [this.#rect("frame"), new Set(rows.map(({ key }) => key))];
    const row = before.state.rows.find(({ kind, key }) => kind === "message" && kept.has(key) && this.#rect(key).bottom > top);
    return row ? { key: row.key, top: this.#rect(row.key).top } : null;
  }

  override componentDidUpdate(before: Props, _: unknown, anchor: Anchor): void {
    const shift = anchor ? this.#rect(anchor.key).top - anchor.top : 0;
    if (Math.abs(shift) >= 1) this.#scrollTo(this.#rect("frame").top - this.#rect("start").top + shift);
    if (before.state.rows[0]?.key !== this.props.state.rows[0]?.key) this.#settle(this.#settling?.cause ?? "paging");
    this.#sync();
  }

  override componentWillUnmount(): void {
    clearTimeout(this.#settling?.timer);
  }

  override render(): ReactElement {
    const { state, label, header, footer, renderRow } = this.props;
    return (
      <View ref={this.#refOf("frame")} style={styles.fill} onLayout={this.#sync}>
        <ScrollView
          ref={this.#list}
          role="log"
          aria-label={label}
          tabIndex={0}
          style={IS_WEB && ({ overflowAnchor: "none" } as ViewStyle)}
          contentContainerStyle={styles.content}
          maintainVisibleContentPosition={KEEP_PLACE}
          keyboardShouldPersistTaps="handled"
          scrollEventThrottle={32}
          onScroll={this.#sync}
          onContentSizeChange={this.#sync}
        >
          <View ref={this.#refOf("start")} collapsable={false} style={styles.start}>
            {header}
          </View>
          {state.rows.map((row) => (
            <View key={row.key} ref={this.#refOf(row.key)} collapsable={false}>
              {renderRow(row)}
            </View>
          ))}
          <View ref={this.#refOf("end")} collapsable={false} style={styles.end}>
            {footer}
          </View>
        </ScrollView>
      </View>
    );
  }

  readonly #sync = (): void => {
    const { scroll, isAtEnd } = this.props.state;
    const frame = this.#rect("frame");
    // A row has grown or the keyboard has come, and the user has not scrolled up.
    const isLeftBehind = isAtEnd && this.#rect("end").bottom > frame.bottom && frame.top - this.#rect("start").top > this.#offset - 0.5;
    const isRequested = scroll !== this.#performed;
    this.#performed = scroll;
    if (isRequested && scroll.to !== "end") this.#settle("placing");
    // A native view may not have had its content yet, so the request is repeated until it has settled.
    if (isRequested || this.#settling?.cause === "placing") this.#perform(scroll);
    else if (isLeftBehind) this.#perform({ to: "end" });
    if (!this.#settling) this.#report(isAtEnd && (isRequested || isLeftBehind));
  };

  #settle(cause: Settling["cause"]): void {
    if (IS_WEB) return;
    clearTimeout(this.#settling?.timer);
    const end = (): void => {
      this.#settling = undefined;
      this.#sync();
    };
    this.#settling = { cause, timer: setTimeout(end, SETTLE_MS) };
  }

  #perform(scroll: Scroll): void {
    const frame = this.#rect("frame");
    const row = this.props.state.rows.find((row) => ("cseq" in scroll ? row.kind === "message" && row.message.cseq === scroll.cseq : scroll.to === "unread" && row.kind === "new"));
    const target = this.#rect(row?.key ?? "end");
    const margin = !row ? frame.height - target.height : scroll.to === "hit" ? Math.max(0, frame.height - target.height) / 2 : 0;
    if (Math.abs(target.top - margin - frame.top) >= 1) this.#scrollTo(target.top - margin - this.#rect("start").top);
  }

  #scrollTo(y: number): void {
    this.#list.current?.scrollTo({ y: Math.max(0, y), animated: false });
  }

  /** `isFollowing`: it has just been sent to the end, which a native view reaches later. */
  #report(isFollowing: boolean): void {
    const { state, onViewed } = this.props;
    const [frame, start, end] = [this.#rect("frame"), this.#rect("start"), this.#rect("end")];
    if (frame.height === 0) return;
    const shift = isFollowing ? end.bottom - frame.bottom : 0;
    const [top, bottom] = [frame.top + shift, frame.bottom + shift];
    this.#offset = frame.top - start.top;
    const messages = state.rows.flatMap((row) => (row.kind === "message" && row.message.cseq !== undefined ? [{ key: row.key, cseq: row.message.cseq }] : []));
    const firstBelow = (y: number): number => messages.findIndex(({ key }) => this.#rect(key).bottom > y);
    const hidden = firstBelow(bottom + 1);
    onViewed({
      scroll: state.scroll,
      first: messages[firstBelow(top)]?.cseq,
      last: (hidden < 0 ? messages.at(-1) : messages[hidden - 1])?.cseq,
      isNearStart: top - start.top < frame.height,
      isNearEnd: end.bottom - bottom < frame.height,
      isAtEnd: end.bottom - bottom < END_DISTANCE,
    });
  }

  /** A test renderer has no layout. */
  #rect(key: string): Pick<DOMRect, "top" | "bottom" | "height"> {
    return this.#views.get(key)?.getBoundingClientRect?.() ?? { top: 0, bottom: 0, height: 0 };
  }

  /** The same function for a row as long as it is mounted. */
  #refOf(key: string): (view: ViewInstance | null) => void {
    const ref = this.#refs.get(key) ?? ((view) => void (view ? this.#views.set(key, view) : this.#views.delete(key) && this.#refs.delete(key)));
    this.#refs.set(key, ref);
    return ref;
  }
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  content: { flexGrow: 1 },
  start: { flexGrow: 1, minHeight: 8 },
  end: { minHeight: 8 },
});
