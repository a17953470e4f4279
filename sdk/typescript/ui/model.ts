/** The base of every model: an immutable `state` and `subscribe`, as `useSyncExternalStore` takes them. */

export type Stop = () => void;

export abstract class Model<State extends object> {
  readonly #listeners = new Set<() => void>();
  #state: State | undefined;
  #stops: readonly Stop[] = [];

  /** The same object until one of its fields changes. It is current only while the model has a subscriber. */
  get state(): State {
    this.#state ??= this.compute();
    return this.#state;
  }

  /** The first subscriber starts the model, and the last one stops it. */
  readonly subscribe = (listener: () => void): Stop => {
    this.#listeners.add(listener);
    if (this.#listeners.size === 1) {
      this.#stops = this.start();
      this.changed();
    }
    return () => {
      if (this.#listeners.delete(listener) && this.#listeners.size === 0) for (const stop of this.#stops) stop();
    };
  };

  protected get isActive(): boolean {
    return this.#listeners.size > 0;
  }

  protected abstract compute(): State;

  /** Listens to what the state depends on. */
  protected start(): readonly Stop[] {
    return [];
  }

  protected readonly changed = (): void => {
    const [before, next] = [this.#state, this.compute()];
    if (before && (Object.keys({ ...before, ...next }) as (keyof State)[]).every((key) => isSame(before[key], next[key]))) return;
    this.#state = next;
    for (const listener of [...this.#listeners]) listener();
  };

  protected readonly changedSoon: () => void = batched(() => this.isActive && this.changed());
}

/** Arrays are compared by their items. */
export function isSame(one: unknown, other: unknown): boolean {
  return one === other || (Array.isArray(one) && Array.isArray(other) && one.length === other.length && one.every((item, index) => item === other[index]));
}

/** Runs `work` once soon, however often it is requested until then. It uses a timer, because a hidden page gets no frames. */
export function batched(work: () => void): () => void {
  let isWaiting = false;
  return () => {
    if (isWaiting) return;
    isWaiting = true;
    setTimeout(() => {
      isWaiting = false;
      work();
    });
  };
}

/** Calls `work` at this interval until it is stopped. */
export function every(ms: number, work: () => void): Stop {
  const timer = setInterval(work, ms);
  return () => clearInterval(timer);
}
