/** Opens the client in an app: with a durable store, in the background while the app is, and awake again when the network is back. */
import { AppState, Platform } from "react-native";
import { Client } from "../client/chat.ts";
import { CLOCK } from "../client/clock.ts";
import { Owner } from "../client/owner.ts";
import { State } from "../client/state.ts";
import { tokenProvider } from "../client/token.ts";
import { endpoint, transport } from "../client/transport.ts";
import type { ChatClient, ClientOptions, Store } from "../client/types.ts";
import { modelsOf } from "../ui/models.ts";
import type { Names } from "../ui/names.ts";
import { LocalFile } from "./files.ts";
import { type Preview, previewOf, topOf } from "./preview.ts";
import { uiStorage } from "./storage.ts";

export interface NativeClientOptions extends Omit<ClientOptions, "urls" | "store" | "database"> {
  /** The cluster's base URLs, such as `https://chat.example.org`, which are tried in turn. */
  readonly urls: readonly string[];
  /** Usually from `sqliteStore`. The client closes it, also if it fails to open. */
  readonly store: Store;
  /** Reports changes of the network: `addNetworkStateListener` of `expo-network`, or `addEventListener` of NetInfo. */
  readonly watchNetwork?: (changed: () => void) => { remove(): void } | (() => void);
  /** Receives the top of the list as it was last stored, before the client has loaded. `ConversationPreview` shows it. */
  readonly onPreview?: (preview: Preview) => void;
}

const PREVIEW = "preview";

/** Loads the stored state, and connects in the background. */
export async function openNativeClient(options: NativeClientOptions): Promise<ChatClient> {
  const { store, token, onPreview } = options;
  try {
    const provider = tokenProvider(token);
    if (!options.urls?.length) throw new TypeError("urls must name at least one server");
    const urls = options.urls.map(endpoint);
    const id = encodeURIComponent(options.user ?? "");
    const prefix = `${id}/0/`;
    const owner = new Owner(store, { database: "chatcells", id, slot: 0, isShared: false });
    const stored = await owner.load(async () => {
      const [preview] = onPreview ? await store.list(prefix + PREVIEW) : [];
      if (preview) onPreview?.(preview[1] as Preview);
      return store.list(prefix);
    });
    const entries = stored.map(([key, value]) => [key.slice(prefix.length), value instanceof ArrayBuffer ? new LocalFile(value) : value] as const);
    const state = new NativeState(CLOCK, { ...options, urls, isTokenFixed: provider !== token }, entries);
    const stops: (() => void)[] = [() => store.close()];
    const around = { store, prefix, connect: transport(options, () => state.archive.user), token: provider };
    const chat = new NativeClient(state, around, { owner, slot: undefined, isPersistent: true, end: () => stops.map((stop) => stop()) });
    const save = (key: string, value: unknown): void => chat.change(() => state.effects.write(key, value));
    state.names = modelsOf(chat, () => uiStorage(entries, save, () => chat.durable())).names;
    const wake = (): void => chat.change(() => state.session.wake());
    // A web build gets no push notifications in the place of its connection.
    const follow = (status: string | null | undefined): void => chat.setBackground(status === "background" && Platform.OS !== "web");
    follow(AppState.currentState);
    for (const watch of [AppState.addEventListener("change", follow), options.watchNetwork?.(wake)]) {
      if (watch) stops.push(typeof watch === "function" ? watch : () => watch.remove());
    }
    return chat;
  } catch (error) {
    store.close();
    throw error;
  }
}

class NativeClient extends Client {
  /** Changes the state from outside, and lets the driver act on it. After a sign-out, the driver writes nothing. */
  change(work: () => void): void {
    if (this.driver.closed) return;
    work();
    this.driver.runSoon();
  }

  durable(): Promise<void> {
    return this.driver.durable();
  }
}

class NativeState extends State {
  names: Names | undefined;
  /** What the stored preview was made of. */
  #basis: readonly unknown[] = [];

  /** The preview is written together with what it shows, so it never has a message that was deleted. */
  override changes(): ReturnType<State["changes"]> {
    if (this.names && this.effects.writes.size > 0) this.#writePreview(this.names.state.nameOf);
    // The driver reads a file with this method, which React Native's own `Blob` lacks.
    for (const value of this.effects.writes.values()) if (value instanceof Blob) value.arrayBuffer ??= () => new Response(value).arrayBuffer();
    return super.changes();
  }

  #writePreview(nameOf: (user: string) => string): void {
    const top = topOf(this.view.conversations());
    const basis = [nameOf, ...top];
    if (basis.length === this.#basis.length && basis.every((part, at) => part === this.#basis[at])) return;
    this.#basis = basis;
    this.effects.write(PREVIEW, previewOf(this.archive.user, top, nameOf));
  }
}
