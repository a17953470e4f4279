/** A message's text, with its mentions and links marked. Nothing else in it has a meaning. */
import type { ReactElement, ReactNode } from "react";
import { Linking, Text } from "react-native";
import { cut, findMentions } from "../ui/highlight.ts";
import { pieces } from "../ui/links.ts";
import { useUi } from "./context.ts";
import { Label } from "./controls.tsx";

/** `mentioned` are the names that stand out after an `@`. */
export function RichText({ text, mentioned }: { text: string; mentioned: readonly string[] }): ReactElement {
  const { theme, attempt } = useUi();
  let key = 0;
  const mention = (name: string): ReactNode => (
    <Text key={key++} style={{ color: theme.accent, fontWeight: "600" }}>
      {name}
    </Text>
  );
  const link = (href: string): ReactNode => (
    <Text key={key++} role="link" onPress={() => attempt(Linking.openURL(href))} style={{ color: theme.accent, textDecorationLine: "underline" }}>
      {href}
    </Text>
  );
  const parts = pieces(text).flatMap(({ text, href }) => (href ? [link(href)] : cut<ReactNode>(text, findMentions(text, mentioned), mention, (plain) => [plain])));
  return <Label style={{ lineHeight: theme.fontSize * 1.35 }}>{parts}</Label>;
}
