/** Days and durations. */
import { english, phrase, type Translate } from "./translate.ts";

const UNITS = [
  [604_800_000, phrase("1 week"), phrase("{count} weeks")],
  [86_400_000, phrase("1 day"), phrase("{count} days")],
  [3_600_000, phrase("1 hour"), phrase("{count} hours")],
  [60_000, phrase("1 minute"), phrase("{count} minutes")],
  [1_000, phrase("1 second"), phrase("{count} seconds")],
] as const;

/** A number that is the same for all points in time of one local day, and 1 more for the next day. */
export function dayNumber(ts: number): number {
  const date = new Date(ts);
  return Math.round(Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000);
}

/** `5 minutes`, `1 day`: in the largest unit that fits. */
export function duration(ms: number, t: Translate = english): string {
  const [length, one, many] = UNITS.find(([length]) => ms % length === 0) ?? UNITS[4];
  const count = Math.round(ms / length);
  return t(count === 1 ? one : many, { count });
}
