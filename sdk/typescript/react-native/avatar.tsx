/** The sign of a user or a group. It is decoration: the name stands beside it. */
import type { ReactElement } from "react";
import { Image, StyleSheet, Text, View } from "react-native";
import { useModels } from "../react/index.ts";
import { initialsOf, tintOf } from "../ui/people.ts";
import { userOf } from "../ui/place.ts";
import { useNames, useUi } from "./context.ts";
import { Icon } from "./controls.tsx";

export interface AvatarProps {
  /** `user:NAME`, or a group's ID. */
  readonly place: string;
  readonly size?: number;
  readonly isOnline?: boolean | undefined;
}

export function Avatar(props: AvatarProps): ReactElement {
  const [{ names }, nameOf, { trustsAvatar }] = [useModels(), useNames(), useUi()];
  const user = userOf(props.place);
  const url = user === undefined ? undefined : names.profiles.lookUp(user)?.avatar;
  return <PlainAvatar {...props} name={user === undefined ? "" : nameOf(user)} url={url && trustsAvatar?.(url) ? url : undefined} />;
}

/** It needs no client. */
export function PlainAvatar({ place, name, url, size = 48, isOnline }: AvatarProps & { name: string; url?: string | undefined }): ReactElement {
  const { theme } = useUi();
  const user = userOf(place);
  const circle = { width: size, height: size, borderRadius: size / 2 };
  return (
    <View aria-hidden style={[styles.avatar, circle, { backgroundColor: theme.tints[tintOf(user ?? place)] }]}>
      {user === undefined ? (
        <Icon name="group" color={theme.onAccent} size={size / 2} />
      ) : (
        <Text allowFontScaling={false} style={{ color: theme.onAccent, fontSize: size * 0.38, fontWeight: "600" }}>
          {initialsOf(name)}
        </Text>
      )}
      {url !== undefined && <Image source={{ uri: url }} style={[StyleSheet.absoluteFill, circle]} />}
      {isOnline && <View style={[styles.dot, { backgroundColor: theme.online, borderColor: theme.background }]} />}
    </View>
  );
}

const styles = StyleSheet.create({
  avatar: { alignItems: "center", justifyContent: "center" },
  dot: { position: "absolute", end: -1, bottom: -1, width: 14, height: 14, borderRadius: 7, borderWidth: 2 },
});
