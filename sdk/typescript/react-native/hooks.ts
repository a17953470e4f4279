/** Hooks that several components share. */
import { useCallback, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import { AppState } from "react-native";
import type { Member } from "../client/types.ts";
import { useChat, useConnection, useConversation, useNotices } from "../react/index.ts";
import { may } from "../ui/permissions.ts";
import { useNames, useUi } from "./context.ts";
import type { Voice } from "./words.ts";

/** Changes wait only for the outbox, so they work offline. `ChatUi` reports a later refusal. */
export const QUEUED = { until: "queued" } as const;

export function useVoice(): Voice {
  const [{ user }, nameOf, { strings }] = [useChat(), useNames(), useUi()];
  return useMemo(() => ({ user, nameOf, strings }), [user, nameOf, strings]);
}

export function useIsLive(): boolean {
  return useConnection().state === "live";
}

/** Whether the app is in the foreground. */
export function useIsActive(): boolean {
  return useSyncExternalStore(watchAppState, () => AppState.currentState !== "background" && AppState.currentState !== "inactive");
}

function watchAppState(changed: () => void): () => void {
  const subscription = AppState.addEventListener("change", changed);
  return () => subscription.remove();
}

export interface Pager {
  /** Requests the next page, unless one is on its way or there is none. Offline, it is requested when the connection is back. */
  loadMore(): void;
  readonly state: "idle" | "loading" | "done";
  readonly error: unknown;
}

/** `load` fetches one page, and resolves to whether more exist. Keep it the same until the list is another one. */
export function usePager(load: () => Promise<boolean>): Pager {
  const isLive = useIsLive();
  const [result, setResult] = useState<{ load: unknown; state: Pager["state"]; error?: unknown }>();
  const [wanted, setWanted] = useState<{ load: unknown }>();
  const running = useRef<unknown>(undefined);
  const { state, error } = result?.load === load ? result : { state: "idle" as const, error: undefined };
  useEffect(() => {
    if (!isLive || wanted?.load !== load || running.current === load) return;
    running.current = load;
    setWanted(undefined);
    setResult({ load, state: "loading" });
    const end = (state: Pager["state"], error?: unknown): void => {
      if (running.current !== load) return;
      running.current = undefined;
      setResult({ load, state, error });
    };
    load().then(
      (hasMore) => end(hasMore ? "idle" : "done"),
      (error) => end("idle", error),
    );
  }, [isLive, wanted, load]);
  const loadMore = useCallback(() => void (state === "idle" && setWanted({ load })), [state, load]);
  return { loadMore, state, error };
}

/** A group's members, fetched again when they may have changed. Until then and offline, they are the stored ones, without roles. A rule can hide them. */
export function useMembers(conv: string, isWanted = true): readonly Member[] {
  const [chat, { attempt }, isLive, conversation, notices] = [useChat(), useUi(), useIsLive(), useConversation(conv), useNotices(conv)];
  const [fetched, setFetched] = useState<{ conv: string; members: readonly Member[] }>();
  const isAllowed = may(chat, conv, "listMembers");
  const basis = conversation?.kind === "group" && isLive && isWanted && isAllowed ? JSON.stringify([conversation.members, conversation.role, notices.at(-1)]) : undefined;
  useEffect(() => {
    if (basis === undefined) return;
    let isCurrent = true;
    attempt(chat.members(conv).then((members) => isCurrent && setFetched({ conv, members })));
    return () => {
      isCurrent = false;
    };
  }, [chat, conv, basis, attempt]);
  return useMemo(() => {
    if (!isAllowed) return [];
    return fetched?.conv === conv ? fetched.members : (chat.knownMembers(conv) ?? []).map((user) => ({ user, role: "member" }));
  }, [chat, conv, fetched, isAllowed]);
}
