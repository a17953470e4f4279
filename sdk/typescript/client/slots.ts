/**
 * Several tabs of one browser: each is a device of its own, with its own part of the store, from a small pool. The first free slot is taken,
 * with all that is kept there; and what closed tabs left unsent in other slots goes out from here, too.
 */
import type { Entry } from "./outbox.ts";
import type { Store } from "./types.ts";

/** Below the 32 devices that a user may have. */
const SLOTS_MAX = 16;

export interface Slot {
  readonly number: number;
  release(): void;
}

/** Without locks (Node.js, pages without HTTPS) there is none: all use the first one's entries, and the latest tab takes them over. */
export async function takeSlot(name: string): Promise<Slot | undefined> {
  if (!globalThis.navigator?.locks) return undefined;
  for (let number = 0; number < SLOTS_MAX; number++) {
    const release = await lock(`${name}/${number}`);
    if (release) return { number, release };
  }
  throw new Error(`the chat is open in ${SLOTS_MAX} tabs`);
}

/** Moves the outboxes of closed tabs to the end of this one's. Their ids stay, so a message that had arrived is not sent twice. */
export async function takeLeftovers(store: Store, name: string, owner: string, own: number): Promise<void> {
  const outbox = (number: number) => store.list(`${owner}/${number}/o/`) as Promise<[string, Entry][]>;
  let last = Math.max(0, ...(await outbox(own)).map(([, entry]) => entry.n));
  for (let number = 0; number < SLOTS_MAX; number++) {
    if (number === own || !(await outbox(number)).length) continue;
    const release = await lock(`${name}/${number}`);
    if (!release) continue;
    const entries = (await outbox(number)).sort(([, a], [, b]) => a.n - b.n);
    await store.write(
      entries.flatMap(([key, entry]): [string, unknown][] => [
        [key, undefined],
        // What the server confirmed comes by itself.
        [`${owner}/${own}/o/${entry.mid}`, entry.cseq ? undefined : { ...entry, n: ++last }],
      ]),
    );
    release();
  }
}

/** Held until it is released or the tab is gone; undefined when another tab has it. */
function lock(name: string): Promise<(() => void) | undefined> {
  return new Promise((resolve, reject) => {
    const hold = (lock: Lock | null) => (lock ? new Promise<void>((release) => resolve(release)) : resolve(undefined));
    navigator.locks.request(name, { ifAvailable: true }, hold).catch(reject);
  });
}
