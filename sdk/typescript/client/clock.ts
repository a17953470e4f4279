/** Time and chance, which the session takes as arguments, so that tests can choose them. */
export interface Clock {
  /** Milliseconds since any moment; never goes back. For time-outs. */
  now(): number;
  /** The calendar, which may jump. For message ids and the age of messages. */
  unix(): number;
  /** From 0 to 1. */
  random(): number;
}

export const CLOCK: Clock = {
  now: () => performance.now(),
  unix: () => Date.now(),
  random: Math.random,
};

const BACKOFF_FIRST_MS = 200;
const BACKOFF_MAX_MS = 30_000;

/** Doubles with every try, with full jitter: clients that lost the same server do not come back together. */
export function backoff(tries: number, clock: Clock): number {
  return clock.random() * Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** tries);
}
