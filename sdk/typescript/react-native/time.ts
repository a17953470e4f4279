/** Points in time, in the language of the strings. */
import { dayNumber } from "../ui/time.ts";
import type { Strings } from "./strings.ts";

const STYLES = {
  clock: { hour: "numeric", minute: "2-digit" },
  weekday: { weekday: "long" },
  date: { day: "numeric", month: "short", year: "numeric" },
} as const;

/** Making one takes milliseconds on a phone. */
const formats = new Map<string, Intl.DateTimeFormat>();

export function timeOfDay(ts: number, { locale }: Strings): string {
  return format("clock", locale, ts);
}

export function dayName(ts: number, { locale, today, yesterday }: Strings): string {
  const ago = dayNumber(Date.now()) - dayNumber(ts);
  return [today, yesterday][ago] ?? format(ago > 0 && ago < 7 ? "weekday" : "date", locale, ts);
}

/** The time of today, or else the day. */
export function briefly(ts: number, strings: Strings): string {
  return (dayNumber(ts) === dayNumber(Date.now()) ? timeOfDay : dayName)(ts, strings);
}

function format(style: keyof typeof STYLES, locale: string | undefined, ts: number): string {
  const key = `${style} ${locale}`;
  const made = formats.get(key) ?? new Intl.DateTimeFormat(locale, STYLES[style]);
  formats.set(key, made);
  return made.format(ts);
}
