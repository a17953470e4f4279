/** The changes that wait in the outbox or have failed, and the failed messages that no conversation shows. */
import { type ReactElement, type ReactNode, useSyncExternalStore } from "react";
import { ScrollView, StyleSheet, View } from "react-native";
import type { PendingChange } from "../client/types.ts";
import { useChat, useWaitingChanges } from "../react/index.ts";
import { attachmentsOf } from "../ui/body.ts";
import { textOfChange } from "../ui/change-effects.ts";
import { otherOf } from "../ui/place.ts";
import { useNames, useUi } from "./context.ts";
import { Button, Label } from "./controls.tsx";
import { useIsLasting, useIsLive, usePlace } from "./hooks.ts";

/** With `conv`, it shows only those of that conversation. */
export function WaitingChanges({ conv }: { conv?: string | undefined }): ReactElement | null {
  const [chat, { theme, strings, attempt, notify }, nameOf, place, isLive] = [useChat(), useUi(), useNames(), usePlace(conv ?? ""), useIsLive()];
  const [state, changes] = useWaitingChanges();
  useSyncExternalStore(
    (changed) => chat.listen(changed),
    () => changes.orphans().length,
  );
  const concerns = ({ conv: target, command }: Partial<PendingChange>): boolean => conv === undefined || target === place || (!target && command?.user === (otherOf(chat, place) ?? ""));
  const [pending, failed, orphans] = [state.waiting.filter(concerns), state.failed.filter(concerns), changes.orphans().filter(concerns)];
  // With a connection, most are confirmed before a line could be read. Messages and rows mark them meanwhile.
  const waiting = useIsLasting(pending.length > 0) || !isLive ? pending : [];
  if (waiting.length + failed.length + orphans.length === 0) return null;
  return (
    <ScrollView style={[styles.list, { backgroundColor: theme.background, borderColor: theme.line }]} keyboardShouldPersistTaps="handled">
      {orphans.map(({ conv, mid, body, error }) => (
        <Line key={mid} title={strings.unsent(error, attachmentsOf(body))} text={strings.summary(body)} color={theme.danger}>
          <Button kind="plain" label={strings.discard} onPress={() => attempt(chat.discard(conv, mid))} />
        </Line>
      ))}
      {failed.map((change) => (
        <Line key={change.mid} title={strings.changeFailed(change, nameOf)} text={textOfChange(change)} color={theme.danger}>
          {changes.canRetry(change) && <Button kind="plain" label={strings.tryAgain} onPress={() => attempt(changes.retry(change))} />}
          <Button kind="plain" label={strings.dismiss} onPress={() => changes.dismiss(change)} />
        </Line>
      ))}
      {waiting.map((change) => (
        <Line key={change.mid} title={strings.changeWaiting(change, nameOf)} color={theme.muted}>
          <Button kind="plain" label={strings.takeBack} onPress={() => attempt(changes.takeBack(change).then((isDone) => isDone || notify(strings.tooLate)))} />
        </Line>
      ))}
    </ScrollView>
  );
}

function Line({ title, text, color, children }: { title: string; text?: string | undefined; color: string; children: ReactNode }): ReactElement {
  return (
    <View testID="change" style={styles.line}>
      <View style={styles.texts}>
        <Label scale={0.85} color={color}>
          {title}
        </Label>
        {!!text && <Label selectable>{text}</Label>}
      </View>
      <View style={styles.buttons}>{children}</View>
    </View>
  );
}

const styles = StyleSheet.create({
  list: { flexGrow: 0, maxHeight: 180, borderTopWidth: StyleSheet.hairlineWidth },
  line: { flexDirection: "row", flexWrap: "wrap", alignItems: "center", justifyContent: "flex-end", paddingStart: 16 },
  buttons: { flexDirection: "row" },
  texts: { flexGrow: 1, flexBasis: 200, paddingVertical: 6 },
});
