/** A screen with its header. */
import { IconButton, Label, useUi } from "chatcells/react-native";
import type { ReactElement, ReactNode } from "react";
import { StyleSheet, View } from "react-native";

interface Props {
  readonly title: string | ReactElement;
  readonly onBack?: () => void;
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

export function Screen({ title, onBack, actions, children }: Props): ReactElement {
  const { theme } = useUi();
  return (
    <View style={styles.fill}>
      <View style={[styles.header, { borderColor: theme.line, paddingStart: onBack ? 4 : 16 }]}>
        {onBack && <IconButton icon="back" label="Back" onPress={onBack} />}
        {typeof title === "string" ? (
          <Label role="heading" bold scale={onBack ? 1.1 : 1.5} numberOfLines={1} style={styles.fill}>
            {title}
          </Label>
        ) : (
          title
        )}
        {actions}
      </View>
      {children}
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  header: { flexDirection: "row", alignItems: "center", minHeight: 58, paddingEnd: 4, borderBottomWidth: StyleSheet.hairlineWidth },
});
