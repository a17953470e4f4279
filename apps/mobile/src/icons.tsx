/** The app's icons, from Ionicons. */
import Ionicons from "@expo/vector-icons/Ionicons";
import { IconButton, type IconName, useUi } from "chatcells/react-native";
import type { ReactElement } from "react";

type Glyph = keyof typeof Ionicons.glyphMap;

const GLYPHS: Record<IconName, Glyph> = {
  attach: "add",
  back: "chevron-back",
  close: "close",
  delivered: "checkmark-done",
  down: "chevron-down",
  failed: "alert-circle",
  file: "document-text-outline",
  group: "people",
  more: "ellipsis-vertical",
  muted: "notifications-off-outline",
  read: "checkmark-done-circle",
  save: "checkmark",
  send: "arrow-up",
  sending: "time-outline",
  sent: "checkmark",
  timer: "timer-outline",
};

export function renderIcon(name: IconName, color: string, size: number): ReactElement {
  return <Ionicons name={GLYPHS[name]} color={color} size={size} />;
}

/** A button with an icon that the components do not have. */
export function GlyphButton({ glyph, ...props }: { glyph: Glyph; label: string; disabled?: boolean; onPress: () => void }): ReactElement {
  return <IconButton icon={<Ionicons name={glyph} color={useUi().theme.accent} size={24} />} {...props} />;
}
