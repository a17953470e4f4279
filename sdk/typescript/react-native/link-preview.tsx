/** The link preview in a message's `meta`, as text. It loads nothing until the user opens the link. */
import type { ReactElement } from "react";
import { Linking, Pressable, StyleSheet } from "react-native";
import { linkPreviewOf } from "../ui/link-preview.ts";
import { useUi } from "./context.ts";
import { Label } from "./controls.tsx";

export function LinkPreviewCard({ meta, onLongPress }: { meta: unknown; onLongPress: () => void }): ReactElement | null {
  const { theme, attempt } = useUi();
  const preview = linkPreviewOf(meta);
  if (!preview) return null;
  const { url, host, title, description } = preview;
  return (
    <Pressable role="link" onPress={() => attempt(Linking.openURL(url))} onLongPress={onLongPress} style={[styles.card, { borderColor: theme.accent }]}>
      <Label scale={0.8} color={theme.accent}>
        {host}
      </Label>
      {title !== "" && (
        <Label bold scale={0.9} numberOfLines={2}>
          {title}
        </Label>
      )}
      {description !== "" && (
        <Label scale={0.85} numberOfLines={3}>
          {description}
        </Label>
      )}
    </Pressable>
  );
}

const styles = StyleSheet.create({
  card: { borderStartWidth: 3, paddingStart: 8, marginVertical: 4, minHeight: 24, justifyContent: "center" },
});
