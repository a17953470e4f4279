/** What messages need of the view that they stand in. */
import type { Draft, MessageWindow } from "../ui/index.ts";

/** Keep it the same between renders, because the rows are memoized. */
export interface MessageHost {
  readonly place: string;
  readonly window: MessageWindow;
  /** In a direct conversation everybody knows who writes. */
  readonly isGroup: boolean;
  /** Absent in a room that the user only views. */
  readonly draft?: Draft;
  focusComposer?(): void;
  /** Shows a message in its conversation. */
  jumpTo(cseq: number): void;
  /** Absent in a thread, in a room, and without the feature `search`, by which the server finds a thread. */
  readonly openThread?: ((cseq: number) => void) | undefined;
}
