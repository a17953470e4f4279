/** Runs a session: feeds it what happens, writes to the store, talks to the server, keeps the time, and tells of changes. */
import { hashOf } from "./hash.ts";
import type { State } from "./state.ts";
import type { Channel, Connect } from "./transport.ts";
import type { Store, TokenProvider, Update } from "./types.ts";
import { HASH_SUFFIX } from "./writes.ts";

export interface Surroundings {
  readonly store: Store;
  /** Before every key. */
  readonly prefix: string;
  readonly connect: Connect;
  readonly token: TokenProvider;
  /** Uploads the files of a message in the outbox. */
  readonly upload: (mid: string) => void;
  /** Loads the module that {@link Session.withTransients} waits for. */
  readonly transient: () => void;
  readonly changed: (changes: readonly Update[]) => void;
}

/** Longer than any wait of a session; timers do not take more than 2^31 ms. */
const SLEEP_MAX_MS = 3_600_000;

export class Driver {
  /** No timer runs any more, which would keep a process alive. */
  declare closed?: true;
  readonly #state: State;
  readonly #around: Surroundings;
  #channel: Channel | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isWriting = false;
  #lastWrite: Promise<void> = Promise.resolve();
  #isSealed = false;
  #isRunning = false;
  #isAgain = false;
  #isScheduled = false;
  /** Who waits until what is in memory now is in the store. */
  #waiting: { resolve: () => void; reject: (why: Error) => void }[] = [];

  constructor(state: State, around: Surroundings) {
    this.#state = state;
    this.#around = around;
  }

  /** To be called after everything that changed the session. */
  run(): void {
    // A listener or a transport may call again from within.
    this.#isAgain = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { session, clock, effects } = this.#state;
    try {
      while (this.#isAgain) {
        this.#isAgain = false;
        session.step();
        this.#write();
        this.#perform();
        const changes = effects.changes();
        if (changes.length) this.#around.changed(changes);
      }
    } finally {
      this.#isRunning = false;
    }
    clearTimeout(this.#timer);
    const wait = Math.min(Math.max(session.deadline - clock.now(), 0) + 1, SLEEP_MAX_MS);
    if (!this.closed && session.deadline < Infinity) this.#timer = setTimeout(() => this.run(), wait);
  }

  /** Like {@link run}, but once for all the calls that the application makes in a loop. */
  runSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.run();
    });
  }

  /** Resolves when everything that is in memory now is in the store. */
  durable(): Promise<void> {
    const durable = new Promise<void>((resolve, reject) => this.#waiting.push({ resolve, reject }));
    this.run();
    return durable;
  }

  get isSealed(): boolean {
    return this.#isSealed;
  }

  /** Ends all writing. Resolves when the write in progress has ended. */
  seal(): Promise<void> {
    this.#isSealed = true;
    return this.#lastWrite;
  }

  /** One write at a time, each with everything that is new since the one before. */
  #write(): void {
    const { connection } = this.#state.session;
    if (this.#isWriting) return;
    const waiting = this.#waiting.splice(0);
    if (connection.state === "stopped" && connection.why !== "closed") {
      // Whoever took this device over writes there now.
      for (const { reject } of waiting) reject(new Error(connection.message));
      return;
    }
    if (this.#isSealed) {
      for (const { reject } of waiting) reject(new Error("the user has signed out"));
      return;
    }
    const changes = this.#state.changes();
    if (!changes) return waiting.forEach(({ resolve }) => resolve());
    const end = (then: () => void) => {
      this.#isWriting = false;
      then();
      this.run();
    };
    this.#isWriting = true;
    this.#lastWrite = this.#store(changes.entries).then(
      () =>
        end(() => {
          changes.saved();
          waiting.forEach(({ resolve }) => resolve());
        }),
      (error) =>
        end(() => {
          this.#state.session.stop("store", `failed to write to the store: ${error}`);
          for (const { reject } of waiting) reject(error);
        }),
    );
  }

  /** Files are stored as bytes, with their hash: a `File` can be a mere reference to the disk, and some stores refuse a `Blob`. */
  #store(entries: readonly (readonly [key: string, value: unknown])[]): Promise<void> {
    const { store, prefix } = this.#around;
    const changes = entries.map(([key, value]): [string, unknown] => [prefix + key, value]);
    const reads = changes.flatMap((change) => (change[1] instanceof Blob ? [read(change, change[1])] : []));
    return reads.length ? Promise.all(reads).then((hashes) => store.write([...changes, ...hashes])) : store.write(changes);
  }

  #perform(): void {
    for (const output of this.#state.session.outputs.splice(0)) {
      if (output.do === "send") this.#channel?.send(output.text);
      else if (output.do === "connect") this.#connect(output.url);
      else if (output.do === "token") this.#fetchToken();
      else if (output.do === "upload") this.#around.upload(output.mid);
      else if (output.do === "transient") this.#around.transient();
      else {
        this.#channel?.close();
        this.#channel = undefined;
      }
    }
  }

  #connect(url: string): void {
    const { session } = this.#state;
    const on = (happens: () => void) => {
      happens();
      this.run();
    };
    try {
      this.#channel = this.#around.connect(url, {
        opened: () => on(() => session.connected()),
        text: (text) => on(() => session.text(text)),
        closed: (code) => on(() => session.closed(code)),
      });
    } catch {
      // An address that this browser does not allow here; another one may do.
      on(() => session.closed());
    }
  }

  #fetchToken(): void {
    const { session } = this.#state;
    // A provider that throws is one that fails.
    Promise.resolve()
      .then(this.#around.token)
      .then(
        (token) => session.token(token),
        (error) => session.noToken(`failed to get a token: ${error?.message ?? error}`),
      )
      .then(() => this.run());
  }
}

/** Puts the bytes into `change`, and returns the record of their hash. A file that cannot be read is not stored, and fails its message at the upload. */
async function read(change: [key: string, value: unknown], blob: Blob): Promise<[key: string, value: unknown]> {
  // React Native's `Blob` has no `arrayBuffer`, unless `openNativeClient` adds it.
  const bytes = await blob.arrayBuffer?.().catch(() => undefined);
  change[1] = bytes;
  return [change[0] + HASH_SUFFIX, bytes && hashOf(bytes)];
}
