/** A conversation's avatar and name for a header, above who is typing, the other user's presence, or the number of members. */
import type { ReactElement } from "react";
import { View } from "react-native";
import { usePresence, useShownConversation, useTyping } from "../react/index.ts";
import { faceOf } from "../ui/place.ts";
import { Avatar } from "./avatar.tsx";
import { useUi } from "./context.ts";
import { Icon, Label } from "./controls.tsx";
import { useVoice } from "./hooks.ts";
import { dayName, timeOfDay } from "./time.ts";
import { titleOf } from "./words.ts";

export function ConversationTitle({ conv }: { conv: string }): ReactElement {
  const [{ theme, strings }, voice, conversation, { users }] = [useUi(), useVoice(), useShownConversation(conv), useTyping(conv)];
  const presence = usePresence(conversation?.with ?? conversation?.other);
  const describe = (): string => {
    if (users.length > 0) return strings.typing(users.map(voice.nameOf));
    if (conversation?.members !== undefined && conversation.kind === "group") return strings.memberCount(conversation.members);
    if (presence?.online) return strings.online;
    return presence?.seen === undefined ? "" : strings.lastSeen(dayName(presence.seen, strings), timeOfDay(presence.seen, strings));
  };
  const status = describe();
  return (
    <View style={{ flex: 1, flexDirection: "row", alignItems: "center", gap: 10 }}>
      <Avatar place={conversation ? faceOf(conversation) : conv} size={38} isOnline={presence?.online} />
      <View style={{ flex: 1 }}>
        <Label role="heading" bold numberOfLines={1}>
          {titleOf(conversation, voice)}
        </Label>
        {status !== "" && (
          <Label scale={0.8} color={users.length > 0 ? theme.accent : theme.muted} numberOfLines={1}>
            {status}
          </Label>
        )}
      </View>
      {!!conversation?.timer?.ms && <Icon name="timer" color={theme.muted} label={strings.disappears} />}
    </View>
  );
}
