/** Points in time as people say them. */
import { dayNumber } from "chatcells/ui";

// The page speaks English; who prefers another language mostly also prefers 24 hours and the day before the month.
const LOCALE = globalThis.navigator?.languages.find((language) => language.startsWith("en")) ?? "en-GB";

const clock = new Intl.DateTimeFormat(LOCALE, { hour: "numeric", minute: "2-digit" });
const weekday = new Intl.DateTimeFormat(LOCALE, { weekday: "long" });
const dayOfYear = new Intl.DateTimeFormat(LOCALE, { day: "numeric", month: "long" });
const day = new Intl.DateTimeFormat(LOCALE, { day: "numeric", month: "long", year: "numeric" });
const short = new Intl.DateTimeFormat(LOCALE, { day: "2-digit", month: "2-digit", year: "2-digit" });
const full = new Intl.DateTimeFormat(LOCALE, { dateStyle: "full", timeStyle: "medium" });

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

/** `last seen today at 14:02` */
export function lastSeen(ts: number, now: number): string {
  const name = dayName(ts, now);
  return `last seen ${name === "Today" || name === "Yesterday" ? name.toLowerCase() : name} at ${clock.format(ts)}`;
}
