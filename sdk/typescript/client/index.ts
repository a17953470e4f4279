/** Chatcells for applications: `openClient` gives a {@link ChatClient} that connects, resumes and sends by itself. */
import { Client } from "./chat.ts";
import { CLOCK } from "./clock.ts";
import { indexedDbStore } from "./indexed-db.ts";
import { Owner } from "./owner.ts";
import { Slot } from "./slots.ts";
import { State } from "./state.ts";
import { tokenProvider } from "./token.ts";
import { endpoint, transport } from "./transport.ts";
import type { ChatClient, ClientOptions } from "./types.ts";

export { bodyFiles, bodyMentions, bodyText } from "./bodies.ts";
export { hasReacted } from "./reactions.ts";
export type * from "./types.ts";

const NAME = "chatcells";

/** Loads the stored state, and connects in the background. */
export async function openClient(options: ClientOptions): Promise<ChatClient> {
  const { token, database = NAME } = options;
  const provider = tokenProvider(token);
  const urls = (options.urls ?? [location.origin]).map(endpoint);
  const owner = encodeURIComponent(options.user ?? "");
  // Some private windows have the name and refuse the thing.
  const persistent = options.store ?? (globalThis.indexedDB && (await indexedDbStore(database).catch(() => undefined)));
  // Few browsers need this module.
  const store = persistent ?? (await import("./memory.ts")).memoryStore();
  // A store of the application's own is not shared between tabs.
  const isShared = !options.store && !!persistent;
  let slot: Slot | undefined;
  let data: Owner | undefined;
  try {
    slot = isShared ? await Slot.take(store, database, owner) : undefined;
    await slot?.meetTabs();
    const prefix = `${owner}/${slot?.number ?? 0}/`;
    data = new Owner(store, { database, id: owner, slot: slot?.number ?? 0, isShared: !options.store && !!globalThis.indexedDB });
    const state = await data.load(async () => {
      const entries = (await store.list(prefix)).map(([key, value]) => [key.slice(prefix.length), value] as const);
      const state = new State(CLOCK, { ...options, urls, isTokenFixed: provider !== token }, entries);
      if (slot) state.outbox.restore(await slot.takeLeftovers(state.outbox.newest));
      return state;
    });
    const end = () => {
      data?.close();
      store.close();
      slot?.release();
    };
    const connect = transport(options, () => state.archive.user);
    return new Client(state, { store, prefix, connect, token: provider }, { owner: data, slot, end, isPersistent: !!persistent });
  } catch (error) {
    data?.close();
    slot?.release();
    if (!options.store) store.close();
    throw error;
  }
}
