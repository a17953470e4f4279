/** Points in time as people say them. */
import type { ReactElement } from "react";
import { dayNumber } from "../ui/index.ts";
import type { Reading } from "./context.ts";

const STYLES = {
  clock: { hour: "numeric", minute: "2-digit" },
  weekday: { weekday: "long" },
  dayOfYear: { day: "numeric", month: "long" },
  day: { day: "numeric", month: "long", year: "numeric" },
  short: { day: "2-digit", month: "2-digit", year: "2-digit" },
  full: { dateStyle: "full", timeStyle: "medium" },
} as const;

/** Made on first use, because each takes milliseconds. */
const formats = new Map<string, Intl.DateTimeFormat>();

export function formatTime(ts: number, style: keyof typeof STYLES, { locale }: Reading): string {
  const format = formats.get(style + locale) ?? new Intl.DateTimeFormat(locale, STYLES[style]);
  formats.set(style + locale, format);
  return format.format(ts);
}

/** `Today`, `Yesterday`, `Monday`, `3 March`, `3 March 2025` */
export function dayName(ts: number, reading: Reading): string {
  const ago = daysAgo(ts);
  if (ago === 0) return reading.t("Today");
  if (ago === 1) return reading.t("Yesterday");
  return formatTime(ts, ago > 1 && ago < 7 ? "weekday" : new Date(ts).getFullYear() === new Date().getFullYear() ? "dayOfYear" : "day", reading);
}

export function lastSeen(ts: number, reading: Reading): string {
  const [{ t }, ago, time] = [reading, daysAgo(ts), formatTime(ts, "clock", reading)];
  if (ago > 1) return t("last seen {day} at {time}", { day: dayName(ts, reading), time });
  return ago === 1 ? t("last seen yesterday at {time}", { time }) : t("last seen today at {time}", { time });
}

/** `brief` is for a list: the time of today, or else the day. The exact time is its tooltip, which is made on demand. */
export function Time({ ts, reading, as }: { ts: number; reading: Reading; as: "clock" | "brief" }): ReactElement {
  const ago = as === "clock" ? 0 : daysAgo(ts);
  return (
    <time dateTime={new Date(ts).toISOString()} onPointerEnter={({ currentTarget }) => currentTarget.setAttribute("title", formatTime(ts, "full", reading))}>
      {ago <= 0 ? formatTime(ts, "clock", reading) : ago < 7 ? dayName(ts, reading) : formatTime(ts, "short", reading)}
    </time>
  );
}

function daysAgo(ts: number): number {
  return dayNumber(Date.now()) - dayNumber(ts);
}
