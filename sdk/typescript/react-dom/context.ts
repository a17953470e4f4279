/** What the components share: the words, the application's slots, and the layers above them. */
import { createContext, type ReactNode, useContext, useMemo, useSyncExternalStore } from "react";
import type { ClientMessage, Feature } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import type { Attachment, Catalog, Translate } from "../ui/index.ts";

export interface UiOptions {
  /** Translations by their English text. Keep the object the same between renders, like the functions below. */
  readonly strings?: Catalog | undefined;
  /** For dates and times. The default is the browser's. */
  readonly locale?: string | undefined;
  /** The chat is the whole page: its parts are then the page's landmarks, and its titles are `h1`. */
  readonly isPage?: boolean | undefined;
  /** Replaces a message's text. `undefined` selects the usual one. */
  readonly renderBody?: ((message: ClientMessage) => ReactNode) | undefined;
  /** Replaces one of a message's files. `getUrl` returns a URL that is valid now. `undefined` selects the usual image, player or card. */
  readonly renderAttachment?: ((file: Attachment, getUrl: () => Promise<string>, message: ClientMessage) => ReactNode) | undefined;
  /** Adds to what stands in an empty list, beside the list while no chat is open, or in a chat without messages. */
  readonly renderEmpty?: ((where: "list" | "welcome" | "chat", conv?: string) => ReactNode) | undefined;
  /** Whether a message's text is Markdown. By default, those are that the backend has streamed. */
  readonly isMarkdown?: ((message: ClientMessage) => boolean) | undefined;
  /** Whether to load a profile's picture from this URL. By default only from the page's origin, because its host learns who looks at whom. */
  readonly trustsAvatar?: ((url: string) => boolean) | undefined;
  /** The address of a conversation in the application, for links that open in another tab and for inviting to a room. */
  readonly hrefOf?: ((conv: string) => string) | undefined;
}

export interface Ui extends UiOptions {
  readonly t: Translate;
  /** Shows a dialog or a menu, which removes itself when it closes. */
  show(layer: ReactNode): void;
  /** Shows a short message. */
  notify(text: string): void;
  /** Waits for `work`, and shows why it has failed. `action` completes "Could not …". True: it is done, or waits in the outbox. */
  attempt(action: string, work: Promise<unknown>): Promise<boolean>;
  /** The same for a change that was made with `QUEUED`. The server's refusal is shown later. */
  queue(work: Promise<unknown>): void;
}

/** Who reads, and when. It changes with each new name, and once a minute. */
export interface Reading {
  readonly user: string | undefined;
  readonly nameOf: (user: string) => string;
  readonly now: number;
  readonly t: Translate;
  readonly locale: string | undefined;
}

export const UiContext = createContext<Ui | undefined>(undefined);
export const ReadingContext = createContext<Reading | undefined>(undefined);
/** Removes the layer that reads it. */
export const LayerContext = createContext<() => void>(() => {});

export function useUi(): Ui {
  return required(useContext(UiContext));
}

export function useReading(): Reading {
  return required(useContext(ReadingContext));
}

/** Follows any value of the client. `read` must return the same object while nothing has changed. */
export function useClientValue<T>(read: () => T): T {
  const chat = useChat();
  return useSyncExternalStore(useMemo(() => chat.listen.bind(chat), [chat]), read, read);
}

export function useFeature(feature: Feature): boolean {
  const chat = useChat();
  return useClientValue(() => chat.features.includes(feature));
}

export function useIsLive(): boolean {
  const chat = useChat();
  return useClientValue(() => chat.connection.state === "live");
}

/** The names whose conditions hold. */
export function classes(conditions: Readonly<Record<string, unknown>>): string {
  return Object.keys(conditions).filter((name) => conditions[name]).join(" ");
}

function required<T>(value: T | undefined): T {
  if (!value) throw new Error("chatcells components must be used inside <ChatUi>");
  return value;
}
