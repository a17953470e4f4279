/** Failed messages of a group that the user is no longer in, or that a restore has lost. No conversation shows them. */
import { type ReactElement, useSyncExternalStore } from "react";
import { ScrollView, StyleSheet } from "react-native";
import type { ChatClient } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import { useUi } from "./context.ts";
import { Button, Label } from "./controls.tsx";

export function Unsent(): ReactElement | null {
  const [chat, { strings, showSheet }] = [useChat(), useUi()];
  const count = useSyncExternalStore(
    (changed) => chat.listen(changed),
    () => unlisted(chat).length,
  );
  if (count === 0) return null;
  const open = (): void => {
    const messages = unlisted(chat);
    const header = (
      <ScrollView>
        {messages.map(({ mid, body }) => (
          <Label key={mid} selectable style={styles.text}>
            {strings.summary(body)}
          </Label>
        ))}
      </ScrollView>
    );
    const discard = (): Promise<unknown> => Promise.all(messages.map(({ conv, mid }) => chat.discard(conv, mid)));
    showSheet({ title: strings.states.failed, header, actions: [{ label: strings.discard, isDestructive: true, run: discard }] });
  };
  return <Button kind="danger" label={`${strings.states.failed} (${count})`} onPress={open} />;
}

function unlisted(chat: ChatClient): ReturnType<ChatClient["failed"]> {
  return chat.failed().filter(({ conv }) => chat.conversation(conv) === undefined);
}

const styles = StyleSheet.create({
  text: { marginHorizontal: 20, marginBottom: 8 },
});
