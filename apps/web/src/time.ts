/** Points in time as people say them. */

// The page speaks English; who prefers another language mostly also prefers 24 hours and the day before the month.
const LOCALE = globalThis.navigator?.languages.find((language) => language.startsWith("en")) ?? "en-GB";

const clock = new Intl.DateTimeFormat(LOCALE, { hour: "numeric", minute: "2-digit" });
const weekday = new Intl.DateTimeFormat(LOCALE, { weekday: "long" });
const dayOfYear = new Intl.DateTimeFormat(LOCALE, { day: "numeric", month: "long" });
const day = new Intl.DateTimeFormat(LOCALE, { day: "numeric", month: "long", year: "numeric" });
const short = new Intl.DateTimeFormat(LOCALE, { day: "2-digit", month: "2-digit", year: "2-digit" });
const full = new Intl.DateTimeFormat(LOCALE, { dateStyle: "full", timeStyle: "medium" });

const UNITS = [["week", 604_800_000], ["day", 86_400_000], ["hour", 3_600_000], ["minute", 60_000]] as const;

/** A number that is the same for all points in time of one local day, and 1 more for the next day. */
export function dayNumber(ts: number): number {
  const date = new Date(ts);
  return Math.round(Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000);
}

/** `14:02` */
export function timeOfDay(ts: number): string {
  return clock.format(ts);
}

export function exactly(ts: number): string {
  return full.format(ts);
}

/** `Today`, `Yesterday`, `Monday`, `3 March`, `3 March 2025` */
export function dayName(ts: number, now: number): string {
  const ago = dayNumber(now) - dayNumber(ts);
  if (ago === 0) return "Today";
  if (ago === 1) return "Yesterday";
  if (ago > 1 && ago < 7) return weekday.format(ts);
  return (new Date(ts).getFullYear() === new Date(now).getFullYear() ? dayOfYear : day).format(ts);
}

/** As short as a list needs it: the time of today, else the day. */
export function briefly(ts: number, now: number): string {
  const ago = dayNumber(now) - dayNumber(ts);
  if (ago <= 0) return clock.format(ts);
  return ago < 7 ? dayName(ts, now) : short.format(ts);
}

/** `5 minutes`, `1 day`: in the largest unit that fits. */
export function duration(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms % length === 0) ?? ["second", 1_000];
  const count = Math.round(ms / length);
  return `${count} ${unit}${count === 1 ? "" : "s"}`;
}

/** `last seen today at 14:02` */
export function lastSeen(ts: number, now: number): string {
  const name = dayName(ts, now);
  return `last seen ${name === "Today" || name === "Yesterday" ? name.toLowerCase() : name} at ${clock.format(ts)}`;
}
