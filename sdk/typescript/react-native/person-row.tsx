/** A user in a list. The ID stands below the name, because two users can have the same name. */
import type { ReactElement } from "react";
import { Pressable, StyleSheet, View } from "react-native";
import { directWith } from "../ui/place.ts";
import { Avatar } from "./avatar.tsx";
import { useNames, useUi } from "./context.ts";
import { Label } from "./controls.tsx";

export interface PersonRowProps {
  readonly user: string;
  readonly note?: string | undefined;
  readonly isOnline?: boolean | undefined;
  readonly onPress: () => void;
}

export function PersonRow({ user, note, isOnline, onPress }: PersonRowProps): ReactElement {
  const { theme, strings } = useUi();
  const name = useNames()(user);
  const details = [name !== user && user, note, isOnline && strings.online].filter(Boolean).join(" · ");
  return (
    <Pressable role="button" onPress={onPress} style={({ pressed }) => [styles.row, pressed && { backgroundColor: theme.field }]}>
      <Avatar place={directWith(user)} size={40} isOnline={isOnline} />
      <View style={styles.lines}>
        <Label numberOfLines={1}>{name}</Label>
        {details !== "" && (
          <Label scale={0.82} color={theme.muted} numberOfLines={1}>
            {details}
          </Label>
        )}
      </View>
    </Pressable>
  );
}

const styles = StyleSheet.create({
  row: { flexDirection: "row", alignItems: "center", gap: 12, minHeight: 56, paddingHorizontal: 16 },
  lines: { flex: 1 },
});
