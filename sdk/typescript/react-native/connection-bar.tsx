/** Says so while the client is not connected, or the server delays messages. */
import type { ReactElement } from "react";
import { View } from "react-native";
import { useChat, useConnection, useSendDelay } from "../react/index.ts";
import { slowModeOf } from "../ui/permissions.ts";
import { useUi } from "./context.ts";
import { Label } from "./controls.tsx";
import { useIsActive, useIsLasting } from "./hooks.ts";

export function ConnectionBar({ conv }: { conv?: string | undefined }): ReactElement | null {
  const [chat, connection, { theme, strings }] = [useChat(), useConnection(), useUi()];
  const delay = useSendDelay(conv ?? "");
  const isTroubled = connection.state !== "live" || (conv !== undefined && delay !== undefined);
  // In the background, the client disconnects on purpose.
  if (!useIsLasting(useIsActive() && isTroubled)) return null;
  const isSlowMode = delay?.code === 429 && slowModeOf(chat, conv ?? "") > 0;
  const waiting = connection.state !== "live" ? strings.offline : isSlowMode ? strings.slowModeWait : strings.failure({ ...delay, temporary: true });
  return (
    <View role="status" aria-live="polite" style={{ padding: 8, alignItems: "center", backgroundColor: theme.field }}>
      <Label scale={0.85}>{connection.state === "stopped" ? strings.stopped(strings.stopCauses[connection.why]) : waiting}</Label>
    </View>
  );
}
