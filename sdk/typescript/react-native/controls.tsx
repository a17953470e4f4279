/** The small themed parts of which the components, and an app's own screens, are made. */
import type { ReactElement, ReactNode, Ref } from "react";
import { ActivityIndicator, Pressable, StyleSheet, Text, TextInput, type TextInputInstance, type TextInputProps, type TextProps, View } from "react-native";
import { useUi } from "./context.ts";

const GLYPHS = {
  attach: "+",
  back: "‹",
  close: "✕",
  delivered: "✓✓",
  down: "↓",
  failed: "!",
  file: "▤",
  group: "#",
  more: "⋯",
  muted: "∅",
  read: "✓✓",
  save: "✓",
  send: "↑",
  sending: "◷",
  sent: "✓",
  timer: "◔",
};

export type IconName = keyof typeof GLYPHS;

export interface LabelProps extends TextProps {
  readonly color?: string | undefined;
  /** Times the theme's `fontSize`. */
  readonly scale?: number;
  readonly bold?: boolean | undefined;
}

export function Label({ color, scale = 1, bold, style, ...props }: LabelProps): ReactElement {
  const { theme } = useUi();
  const font = { color: color ?? theme.text, fontSize: theme.fontSize * scale, fontFamily: theme.fontFamily, fontWeight: bold ? "600" : "400" } as const;
  return <Text {...props} style={[font, style]} />;
}

/** Screen readers skip it, unless it has a `label`. */
export function Icon({ name, color, size = 22, label }: { name: IconName; color: string; size?: number; label?: string }): ReactElement {
  const { renderIcon } = useUi();
  const icon = <View aria-hidden>{renderIcon?.(name, color, size) ?? <Text style={{ color, fontSize: size * 0.85 }}>{GLYPHS[name]}</Text>}</View>;
  if (label === undefined) return icon;
  return (
    <View role="img" aria-label={label}>
      {icon}
    </View>
  );
}

export interface IconButtonProps {
  /** A built-in icon, or an element. */
  readonly icon: IconName | ReactElement;
  readonly label: string;
  readonly onPress: () => void;
  readonly isFilled?: boolean;
  readonly disabled?: boolean;
}

export function IconButton({ icon, label, onPress, isFilled, disabled }: IconButtonProps): ReactElement {
  const { theme } = useUi();
  return (
    <Pressable
      role="button"
      aria-label={label}
      disabled={disabled}
      onPress={onPress}
      style={({ pressed }) => [styles.round, { opacity: disabled ? 0.4 : pressed ? 0.6 : 1 }, isFilled && { backgroundColor: theme.accent }]}
    >
      {typeof icon === "string" ? <Icon name={icon} color={isFilled ? theme.onAccent : theme.accent} /> : icon}
    </Pressable>
  );
}

export interface ButtonProps {
  readonly label: string;
  readonly onPress: () => void;
  readonly kind?: "filled" | "plain" | "danger";
  readonly disabled?: boolean;
}

export function Button({ label, onPress, kind = "filled", disabled }: ButtonProps): ReactElement {
  const { theme } = useUi();
  return (
    <Pressable
      role="button"
      disabled={disabled}
      onPress={onPress}
      style={({ pressed }) => [styles.button, { opacity: disabled ? 0.4 : pressed ? 0.6 : 1 }, kind === "filled" && { backgroundColor: theme.accent }]}
    >
      <Label bold color={{ filled: theme.onAccent, plain: theme.accent, danger: theme.danger }[kind]}>
        {label}
      </Label>
    </Pressable>
  );
}

/** `label` is both its name and its placeholder. */
export function Field({ label, style, ...props }: TextInputProps & { label: string; ref?: Ref<TextInputInstance> }): ReactElement {
  const { theme } = useUi();
  const look = { backgroundColor: theme.field, color: theme.text, fontSize: theme.fontSize, fontFamily: theme.fontFamily };
  return <TextInput aria-label={label} placeholder={label} placeholderTextColor={theme.muted} {...props} style={[styles.field, look, style]} />;
}

/** A centred remark, such as that a list is empty. */
export function Hint({ children }: { children: ReactNode }): ReactElement {
  return (
    <Label color={useUi().theme.muted} scale={0.9} style={styles.hint}>
      {children}
    </Label>
  );
}

/** The end of a list that loads page by page. */
export function LoadStatus({ isLoading, error, onRetry }: { isLoading: boolean; error: unknown; onRetry?: (() => void) | undefined }): ReactElement | null {
  const { theme, strings } = useUi();
  if (error === undefined) return isLoading ? <ActivityIndicator aria-label={strings.loading} color={theme.accent} style={styles.hint} /> : null;
  return (
    <View>
      <Hint>{strings.failure(error)}</Hint>
      {onRetry && <Button kind="plain" label={strings.tryAgain} onPress={onRetry} />}
    </View>
  );
}

const styles = StyleSheet.create({
  round: { width: 44, height: 44, borderRadius: 22, alignItems: "center", justifyContent: "center" },
  button: { minHeight: 44, paddingHorizontal: 18, borderRadius: 22, alignItems: "center", justifyContent: "center" },
  field: { minHeight: 44, paddingHorizontal: 16, paddingVertical: 11, borderRadius: 22 },
  hint: { padding: 20, textAlign: "center" },
});
