/** A menu at the bottom of the screen. */
import type { ReactElement, ReactNode } from "react";
import { Pressable, ScrollView, StyleSheet, View } from "react-native";
import { useUi } from "./context.ts";
import { Button, Label } from "./controls.tsx";

export interface SheetAction {
  readonly label: string;
  /** The sheet closes first. If a returned promise rejects, the user sees the cause. */
  readonly run: () => unknown;
  readonly isDestructive?: boolean;
}

export interface SheetContent {
  readonly title: string;
  readonly header?: ReactNode;
  /** The header has the user's input, so a tap beside the sheet does not close it. */
  readonly hasInput?: boolean;
  /** `false` and `undefined` are left out. */
  readonly actions: readonly (SheetAction | false | undefined)[];
}

export function Sheet({ title, header, hasInput, actions }: SheetContent): ReactElement {
  const { theme, strings, showOverlay, attempt } = useUi();
  const close = (): void => showOverlay(undefined);
  const choose = async ({ run }: SheetAction): Promise<void> => {
    close();
    await run();
  };
  return (
    <View style={styles.backdrop} role="dialog" aria-modal aria-label={title} onAccessibilityEscape={close}>
      <Pressable style={styles.outside} aria-hidden tabIndex={-1} onPress={hasInput ? undefined : close} />
      <View style={[styles.sheet, { backgroundColor: theme.background }]}>
        <Label color={theme.muted} scale={0.9} numberOfLines={4} style={styles.title}>
          {title}
        </Label>
        {header}
        <ScrollView keyboardShouldPersistTaps="handled">
          {actions.map(
            (action) =>
              action && (
                <Pressable key={action.label} role="button" onPress={() => attempt(choose(action))} style={({ pressed }) => [styles.action, pressed && { backgroundColor: theme.field }]}>
                  <Label color={action.isDestructive ? theme.danger : undefined}>{action.label}</Label>
                </Pressable>
              ),
          )}
        </ScrollView>
        <Button kind="plain" label={strings.cancel} onPress={close} />
      </View>
    </View>
  );
}

const styles = StyleSheet.create({
  backdrop: { flex: 1, backgroundColor: "#00000080" },
  outside: { flex: 1 },
  sheet: { maxHeight: "85%", paddingBottom: 8, borderTopLeftRadius: 20, borderTopRightRadius: 20 },
  title: { marginHorizontal: 20, marginTop: 18, marginBottom: 8 },
  action: { minHeight: 48, paddingHorizontal: 20, justifyContent: "center" },
});
