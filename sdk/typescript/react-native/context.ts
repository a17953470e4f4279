/** What `ChatUi` gives the components below it. */
import { createContext, type ReactElement, type ReactNode, useContext } from "react";
import type { ClientMessage } from "../client/types.ts";
import { useNames as useNamesState } from "../react/index.ts";
import type { Attachment } from "../ui/body.ts";
import type { IconName } from "./controls.tsx";
import type { SheetContent } from "./sheet.tsx";
import type { Strings } from "./strings.ts";
import type { Theme } from "./theme.ts";

/** The parts that the app chooses, such as those that need a native module. Each has a plain substitute. */
export interface Extensions {
  /** Draws a message's text, or a body of the app's own. `undefined` leaves it to the default. The body comes from another user: check it. */
  readonly renderBody?: (message: ClientMessage) => ReactNode;
  /** The default draws a character. */
  readonly renderIcon?: (name: IconName, color: string, size: number) => ReactNode;
  /** A player for a voice message or another sound. `getUrl` returns a URL that is valid now. The default is `card`, which opens the file: show it if playback fails. */
  readonly renderAudio?: (file: Attachment, getUrl: () => Promise<string>, card: ReactElement) => ReactNode;
  /** Without it, messages have no "Copy text". */
  readonly copyText?: (text: string) => Promise<unknown>;
  /** Whether to load a profile's picture from this URL. By default none is loaded, because its host would learn who looks at whom. */
  readonly trustsAvatar?: (url: string) => boolean;
}

export interface Ui extends Extensions {
  readonly theme: Theme;
  readonly strings: Strings;
  /** Shows a menu, in the place of the current one. */
  showSheet(content: SheetContent): void;
  /** Covers the components, for example with a photo. `undefined` closes it. */
  showOverlay(content: ReactNode): void;
  /** Shows a short message. */
  notify(text: string): void;
  /** Shows the cause if the work fails. */
  attempt(work: Promise<unknown>): void;
}

export const UiContext = createContext<Ui | undefined>(undefined);

export function useUi(): Ui {
  const ui = useContext(UiContext);
  if (!ui) throw new Error("chatcells components must be used inside <ChatUi>");
  return ui;
}

/** Returns a function that gives a user's name, or the ID while the name is unknown. The component renders again when a name arrives, and once a minute. */
export function useNames(): (user: string) => string {
  return useNamesState().nameOf;
}
