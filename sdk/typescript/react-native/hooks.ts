/** Hooks that several components share. */
import { useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import { AppState, type ScrollViewProps } from "react-native";
import { useChat, useConnection, useConversation } from "../react/index.ts";
import { placeOf } from "../ui/place.ts";
import { useNames, useUi } from "./context.ts";
import type { Voice } from "./words.ts";

/** A failover is over by then, and is not worth a message. */
const QUIET_MS = 1500;

export function useVoice(): Voice {
  const [{ user }, nameOf, { strings }] = [useChat(), useNames(), useUi()];
  return useMemo(() => ({ user, nameOf, strings }), [user, nameOf, strings]);
}

/** The name under which the models know a conversation. A push or a link names a direct one by its ID. */
export function usePlace(conv: string): string {
  const conversation = useConversation(conv);
  return conversation ? placeOf(conversation) : conv;
}

export function useIsLive(): boolean {
  return useConnection().state === "live";
}

/** Whether the condition has held for longer than a failover takes. */
export function useIsLasting(condition: boolean): boolean {
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(condition), condition ? QUIET_MS : 0);
    return () => clearTimeout(timer);
  }, [condition]);
  return condition && isLate;
}

/** Whether the app is in the foreground. */
export function useIsActive(): boolean {
  return useSyncExternalStore(watchAppState, () => AppState.currentState !== "background" && AppState.currentState !== "inactive");
}

function watchAppState(changed: () => void): () => void {
  const subscription = AppState.addEventListener("change", changed);
  return () => subscription.remove();
}

/**
 * The props of a list that calls `loadMore` while its end is within a screen: after each scroll, and after each render while it `canFetch`.
 * `onEndReached` would stop at a page without rows.
 */
export function useFill(loadMore: () => void, canFetch: boolean): Pick<ScrollViewProps, "onLayout" | "onContentSizeChange" | "onScroll"> {
  const size = useRef({ screen: 0, content: 0, offset: 0 });
  const update = (change: Partial<typeof size.current>): void => {
    const { screen, content, offset } = Object.assign(size.current, change);
    if (content <= offset + 2 * screen) loadMore();
  };
  useEffect(() => {
    // Not within the render, because `loadMore` can cause another.
    const timer = canFetch ? setTimeout(() => update({})) : undefined;
    return () => clearTimeout(timer);
  });
  return {
    onLayout: ({ nativeEvent }) => update({ screen: nativeEvent.layout.height }),
    onContentSizeChange: (_, content) => update({ content }),
    onScroll: ({ nativeEvent }) => update({ offset: nativeEvent.contentOffset.y }),
  };
}
