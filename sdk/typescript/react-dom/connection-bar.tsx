/** Explains why messages are not being sent: there is no connection, or the server refuses them for the moment. */
import { type ReactElement, type ReactNode, useEffect, useState } from "react";
import { useChat, useConnection, useSendDelay } from "../react/index.ts";
import { isPlain, slowModeOf } from "../ui/index.ts";
import { useReading, useUi } from "./context.ts";
import { Button } from "./controls.tsx";
import { formatTime } from "./time.tsx";

/** A shorter break is not mentioned. */
const PATIENCE_MS = 1_000;
/** A shorter pause, as in a failover, ends before anyone could read the explanation. */
const PAUSE_MIN_MS = 500;
/** The time of the next attempt is shown in minutes, so it is left out for shorter pauses. */
const TIME_SHOWN_MIN_MS = 60_000;

/** `children` are added while the client is reconnecting. */
export function ConnectionBar({ children }: { readonly children?: ReactNode }): ReactElement {
  const [connection, { t, isPage }, reading] = [useConnection(), useUi(), useReading()];
  const [since, setSince] = useState<number>();
  const isAway = connection.state === "connecting" || connection.state === "waiting";
  useEffect(() => {
    const timer = isAway ? setTimeout(setSince, PATIENCE_MS, Date.now()) : undefined;
    setSince(undefined);
    return () => clearTimeout(timer);
  }, [isAway]);
  const why = connection.state === "stopped" ? connection.why : undefined;
  return (
    <div className="connection" role="status">
      {isAway && since !== undefined && (
        <>
          <b>{t("Reconnecting since {time}", { time: formatTime(since, "clock", reading) })}</b>
          <span>{t("You can keep writing. Messages are saved on this device and sent when the connection is back.")}</span>
          {children}
        </>
      )}
      {why && <b>{why === "replaced" ? t("This chat is open in another tab") : why === "token" ? t("Your sign-in is no longer valid") : t("Disconnected")}</b>}
      {why && isPage && <Button onClick={() => location.reload()}>{why === "replaced" ? t("Use this one") : t("Try again")}</Button>}
    </div>
  );
}

export function DelayBar({ place }: { place: string }): ReactElement {
  const [chat, reading, current, [shown, setShown]] = [useChat(), useReading(), useSendDelay(place), useState<ReturnType<typeof useSendDelay>>()];
  // It stays between two attempts, because screen readers announce every change.
  if (current !== shown && (!current || current.retryAt - Date.now() >= PAUSE_MIN_MS)) setShown(current);
  const { t } = reading;
  const paused = shown && isPlain(shown.message) ? t("Sending is paused: {cause}", { cause: shown.message }) : t("Sending is paused.");
  return (
    <div className="connection" role="status">
      {shown && <b>{shown.code === 429 && slowModeOf(chat, place) ? t("Slow mode is on.") : paused}</b>}
      {shown && (
        <span>
          {shown.retryAt - Date.now() < TIME_SHOWN_MIN_MS
            ? t("Your messages are saved on this device and will be sent automatically.")
            : t("Your messages are saved on this device and will be sent at {time}.", { time: formatTime(shown.retryAt, "clock", reading) })}
        </span>
      )}
    </div>
  );
}
