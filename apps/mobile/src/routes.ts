/** The screens above the conversation list, as a stack. */
import { useMemo, useState } from "react";

export type Route =
  | { readonly screen: "chat"; readonly conv: string; readonly cseq?: number }
  | { readonly screen: "group" | "add-members"; readonly conv: string }
  | { readonly screen: "thread"; readonly conv: string; readonly cseq: number }
  | { readonly screen: "search"; readonly conv?: string }
  | { readonly screen: "new-chat" | "new-group" };

export interface Navigation {
  push(route: Route): void;
  back(): void;
  /** Shows a conversation directly above the list. */
  open(conv: string): void;
  home(): void;
}

export function useStack(): [stack: readonly Route[], navigation: Navigation] {
  const [stack, setStack] = useState<readonly Route[]>([]);
  const navigation = useMemo<Navigation>(
    () => ({
      push: (route) => setStack((stack) => [...stack.filter((other) => keyOf(other) !== keyOf(route)), route]),
      back: () => setStack((stack) => stack.slice(0, -1)),
      open: (conv) => setStack([{ screen: "chat", conv }]),
      home: () => setStack([]),
    }),
    [],
  );
  return [stack, navigation];
}

export function keyOf(route: Route): string {
  return JSON.stringify(route);
}
