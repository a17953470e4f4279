/** An open group that the user views without being a member, with a button that joins it. `ChatView` shows it by itself. */
import type { ReactElement } from "react";
import { View } from "react-native";
import { useChat, useRoomWindow, useWaitingChanges } from "../react/index.ts";
import { isForMembers } from "../ui/room.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import { useUi } from "./context.ts";
import { Button, Hint } from "./controls.tsx";
import { WaitingChanges } from "./waiting-changes.tsx";
import { WindowView } from "./window-view.tsx";

export function Room({ conv }: { conv: string }): ReactElement {
  const [chat, { strings, attempt }, [, window], [{ waiting }]] = [useChat(), useUi(), useRoomWindow(conv), useWaitingChanges()];
  const { room } = window.source;
  const isEnded = room.status === "ended";
  const canJoin = isEnded ? isForMembers(room) : room.name !== "";
  const isJoining = waiting.some((change) => change.conv === conv && change.command.t === "join");
  return (
    <View style={{ flex: 1 }}>
      <WindowView key={conv} window={window} isRoom />
      <WaitingChanges conv={conv} />
      <Hint>{isEnded ? (canJoin ? strings.roomForMembers : strings.roomUnavailable) : canJoin ? strings.viewing(room.name) : strings.loading}</Hint>
      {canJoin && (
        <View style={{ paddingHorizontal: 16, paddingBottom: 12 }}>
          <Button label={strings.join} disabled={isJoining} onPress={() => attempt(chat.join(conv, QUEUED))} />
        </View>
      )}
    </View>
  );
}
