/** Says so while the client is not connected, or the server delays messages. */
import { type ReactElement, useEffect, useState, useSyncExternalStore } from "react";
import { View } from "react-native";
import { useChat, useConnection } from "../react/index.ts";
import { slowModeOf } from "../ui/permissions.ts";
import { useUi } from "./context.ts";
import { Label } from "./controls.tsx";

/** A failover is over by then, and is not worth a message. */
const QUIET_MS = 1500;

export function ConnectionBar({ conv }: { conv?: string | undefined }): ReactElement | null {
  const [chat, connection, { theme, strings }] = [useChat(), useConnection(), useUi()];
  const delay = useSyncExternalStore(
    (changed) => chat.listen(changed),
    () => (conv === undefined ? undefined : chat.sendDelay(conv)),
  );
  const isTroubled = connection.state !== "live" || delay !== undefined;
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(isTroubled), isTroubled ? QUIET_MS : 0);
    return () => clearTimeout(timer);
  }, [isTroubled]);
  if (!isTroubled || !isLate) return null;
  const isSlowMode = delay?.code === 429 && slowModeOf(chat, conv ?? "") > 0;
  const waiting = connection.state !== "live" ? strings.offline : isSlowMode ? strings.slowModeWait : strings.failure({ ...delay, temporary: true });
  return (
    <View role="status" aria-live="polite" style={{ padding: 8, alignItems: "center", backgroundColor: theme.field }}>
      <Label scale={0.85}>{connection.state === "stopped" ? strings.stopped(connection.message) : waiting}</Label>
    </View>
  );
}
