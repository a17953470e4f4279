/** The root: safe areas, the keyboard, the theme, and which screens the session calls for. */
import { Button, ChatUi, ConversationPreview, darkTheme, Hint, lightTheme, useUi } from "chatcells/react-native";
import { setStringAsync } from "expo-clipboard";
import { StatusBar } from "expo-status-bar";
import { type ReactElement, useCallback, useEffect, useState, useSyncExternalStore } from "react";
import { KeyboardAvoidingView, StyleSheet, useColorScheme, View } from "react-native";
import { SafeAreaProvider, SafeAreaView } from "react-native-safe-area-context";
import type { Account } from "./account";
import { watchLinks } from "./device";
import { renderIcon } from "./icons";
import { parseLink } from "./links";
import { Messenger } from "./messenger";
import { type Navigation, useStack } from "./routes";
import { Screen } from "./screens/screen";
import { ConfirmLink, SignIn } from "./screens/sign-in";
import { type Phase, Session } from "./session";
import { useSignOut } from "./sign-out";
import { renderAudio } from "./voice";

export function App(): ReactElement {
  const [session] = useState(() => new Session());
  const phase = useSyncExternalStore(session.subscribe, () => session.phase);
  const [stack, navigation] = useStack();
  /** What a sign-in link offers, or why the link is invalid. */
  const [offer, setOffer] = useState<Account | Error>();
  useEffect(() => void session.start(), [session]);
  useEffect(() => void (phase.kind === "out" && navigation.home()), [phase, navigation]);
  useEffect(() => watchLinks((url) => setOffer(follow(url, navigation))), [navigation]);
  const server = phase.kind === "in" ? phase.account.server : undefined;
  const trustsAvatar = useCallback((url: string) => server !== undefined && url.startsWith(server), [server]);
  const { background } = useColorScheme() === "dark" ? darkTheme : lightTheme;
  const content = (): ReactElement => {
    if (offer && phase.kind !== "loading") return <ConfirmLink offer={offer} session={session} onDone={() => setOffer(undefined)} />;
    if (phase.kind === "in") return <Messenger session={session} account={phase.account} stack={stack} navigation={navigation} />;
    if (phase.kind === "out") return <SignIn session={session} reason={phase.reason} />;
    return <Unready phase={phase} session={session} onOpen={navigation.open} />;
  };
  return (
    <SafeAreaProvider style={{ backgroundColor: background }}>
      <StatusBar style="auto" />
      {/* Android draws edge to edge, so its window does not shrink for the keyboard either. */}
      <KeyboardAvoidingView behavior="padding" style={styles.fill}>
        <SafeAreaView role="main" style={styles.fill}>
          <ChatUi client={phase.kind === "in" ? phase.chat : undefined} renderIcon={renderIcon} renderAudio={renderAudio} copyText={setStringAsync} trustsAvatar={trustsAvatar}>
            {content()}
          </ChatUi>
        </SafeAreaView>
      </KeyboardAvoidingView>
    </SafeAreaProvider>
  );
}

/** A link opens a conversation by itself, but it never signs in by itself. */
function follow(url: string, navigation: Navigation): Account | Error | undefined {
  try {
    const link = parseLink(url);
    if (link && "account" in link) return link.account;
    if (link) navigation.open(link.conv);
    return undefined;
  } catch (error) {
    return error as Error;
  }
}

function Unready({ phase, session, onOpen }: { phase: Extract<Phase, { kind: "loading" | "broken" }>; session: Session; onOpen: Navigation["open"] }): ReactElement {
  const [{ strings }, confirmSignOut] = [useUi(), useSignOut(session)];
  if (phase.kind === "loading") return phase.preview ? <Screen title="Chats">{<ConversationPreview preview={phase.preview} onOpen={onOpen} />}</Screen> : <View />;
  return (
    <View style={styles.centre}>
      <Hint>The app cannot open its data. In a browser, close its other tabs.</Hint>
      <Button label={strings.tryAgain} onPress={() => session.start()} />
      <Button kind="danger" label="Sign out and delete the data" onPress={confirmSignOut} />
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  centre: { flex: 1, justifyContent: "center", gap: 12, padding: 24 },
});
