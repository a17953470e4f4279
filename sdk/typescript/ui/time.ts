/** Days and durations. */

const UNITS = [["week", 604_800_000], ["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000]] as const;

/** A number that is the same for all points in time of one local day, and 1 more for the next day. */
export function dayNumber(ts: number): number {
  const date = new Date(ts);
  return Math.round(Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000);
}

/** `5 minutes`, `1 day`: in the largest unit that fits. */
export function duration(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms % length === 0) ?? ["second", 1_000];
  const count = Math.round(ms / length);
  return `${count} ${unit}${count === 1 ? "" : "s"}`;
}
