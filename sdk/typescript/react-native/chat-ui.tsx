/** The root of the components: theme, texts, menus and error messages. */
import { type ReactElement, type ReactNode, useEffect, useMemo, useState } from "react";
import { AccessibilityInfo, BackHandler, Keyboard, Platform, StyleSheet, useColorScheme, View } from "react-native";
import type { ChatClient } from "../client/types.ts";
import { ChatProvider } from "../react/index.ts";
import { modelsOf } from "../ui/models.ts";
import type { ChangeOutcome } from "../ui/waiting-changes.ts";
import { type Extensions, type Ui, UiContext } from "./context.ts";
import { Label } from "./controls.tsx";
import { useIsActive } from "./hooks.ts";
import { Sheet } from "./sheet.tsx";
import { english, type Strings, sharedTexts } from "./strings.ts";
import { darkTheme, lightTheme, type Theme } from "./theme.ts";

const NOTICE_MS = 5000;

/** Keep `theme`, `strings` and the functions the same between renders: a change renders every message again. */
export interface ChatUiProps extends Extensions {
  /** Without it, only the components that need no client work, such as `ConversationPreview`. */
  readonly client?: ChatClient | undefined;
  /** Overrides parts of the light or dark theme, which follows the system. */
  readonly theme?: Partial<Theme>;
  readonly strings?: Partial<Strings>;
  readonly children?: ReactNode;
}

/** Fills its parent. It includes `ChatProvider`, so the hooks of `chatcells/react` work below it. */
export function ChatUi({ client, theme, strings, children, renderBody, renderIcon, renderAudio, copyText, trustsAvatar }: ChatUiProps): ReactElement {
  const base = useColorScheme() === "dark" ? darkTheme : lightTheme;
  const [overlay, setOverlay] = useState<ReactNode>();
  const [notice, setNotice] = useState<{ text: string }>();
  const ui = useMemo<Ui>(() => {
    const texts = { ...english, ...sharedTexts(strings?.translate ?? english.translate), ...strings };
    const notify = (text: string): void => setNotice({ text });
    const showOverlay = (content: ReactNode): void => {
      if (content) Keyboard.dismiss();
      setOverlay(content);
    };
    return {
      ...{ renderBody, renderIcon, renderAudio, copyText, trustsAvatar, notify, showOverlay },
      theme: { ...base, ...theme },
      strings: texts,
      showSheet: (content) => showOverlay(<Sheet key={content.title} {...content} />),
      attempt: (work) => void work.catch((error) => notify(texts.failure(error))),
    };
  }, [base, theme, strings, renderBody, renderIcon, renderAudio, copyText, trustsAvatar]);

  useEffect(() => {
    if (!notice) return;
    // Android and browsers announce the live region.
    if (Platform.OS === "ios") AccessibilityInfo.announceForAccessibility(notice.text);
    const timer = setTimeout(() => setNotice(undefined), NOTICE_MS);
    return () => clearTimeout(timer);
  }, [notice]);

  useEffect(() => {
    if (!overlay || Platform.OS !== "android") return;
    const back = BackHandler.addEventListener("hardwareBackPress", () => {
      setOverlay(undefined);
      return true;
    });
    return () => back.remove();
  }, [overlay]);

  useEffect(() => client && modelsOf(client).changes.onOutcome((outcome) => announce(outcome, modelsOf(client).names.state.nameOf, ui)), [client, ui]);

  // Timers stand still in the background, so "Today" may be over.
  const isActive = useIsActive();
  useEffect(() => void (isActive && client && modelsOf(client).names.refresh()), [client, isActive]);

  useEffect(() => client && (() => setOverlay(undefined)), [client]);

  // Not a `Modal`: iOS cannot present a picker while one is closing.
  const content = (
    <View style={[styles.fill, { backgroundColor: ui.theme.background }]}>
      <View style={styles.fill} aria-hidden={!!overlay} {...(Platform.OS === "web" && { inert: !!overlay })}>
        {children}
      </View>
      {overlay && <View style={StyleSheet.absoluteFill}>{overlay}</View>}
      {notice && (
        <View role="alert" aria-live="assertive" style={[styles.notice, { backgroundColor: ui.theme.text }]}>
          <Label color={ui.theme.background}>{notice.text}</Label>
        </View>
      )}
    </View>
  );
  return <UiContext.Provider value={ui}>{client ? <ChatProvider client={client}>{content}</ChatProvider> : content}</UiContext.Provider>;
}

function announce(outcome: ChangeOutcome, nameOf: (user: string) => string, { strings, notify }: Ui): void {
  if (outcome.kind === "left-out") notify(strings.leftOut(outcome.users.map(nameOf)));
  else if (outcome.kind === "failed") notify(strings.changeFailed(outcome.change, nameOf));
  else if (outcome.change.command.t === "report") notify(strings.reported);
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  notice: { position: "absolute", start: 16, end: 16, top: 66, padding: 14, borderRadius: 12, pointerEvents: "none" },
});
