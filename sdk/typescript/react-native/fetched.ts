/** Messages that were fetched apart from their conversation's list, and are kept up to date: edits, deletions and timers reach them. */
import { useCallback, useEffect, useMemo, useState } from "react";
import type { ClientMessage } from "../client/types.ts";
import { useChat, useMessages } from "../react/index.ts";
import { useUi } from "./context.ts";
import { find } from "./message-row.tsx";

/** Timers take at most 2^31 ms. */
const SLEEP_MAX_MS = 3_600_000;

/** Returns the messages in ascending order, and a function that adds some. */
export function useFetched(conv: string): [messages: readonly ClientMessage[], add: (messages: readonly ClientMessage[]) => void] {
  const [chat, { attempt }, { messages: loaded }] = [useChat(), useUi(), useMessages(conv)];
  const [fetched, setFetched] = useState<readonly ClientMessage[]>([]);
  const add = useCallback((messages: readonly ClientMessage[]) => {
    setFetched((before) => [...new Map([...before, ...messages].map((one) => [one.cseq, one])).values()].sort((a, b) => (a.cseq ?? 0) - (b.cseq ?? 0)));
  }, []);

  useEffect(() => {
    const drop = (isGone: (cseq: number) => boolean): void => setFetched((before) => before.filter(({ cseq = 0 }) => !isGone(cseq)));
    return chat.listen((update) => {
      if (!("conv" in update) || update.conv !== chat.conversation(conv)?.id) return;
      if (update.kind === "cleared") drop((cseq) => cseq <= update.upto);
      if (update.kind !== "amended" || !find(fetched, update.cseq)) return;
      attempt(chat.loadMessage(conv, update.cseq).then((message) => (message ? add([message]) : drop((cseq) => cseq === update.cseq))));
    });
  }, [chat, conv, fetched, add, attempt]);

  useEffect(() => {
    const next = fetched.reduce((next, { exp = Infinity }) => Math.min(next, exp), Infinity);
    if (next === Infinity) return;
    const timer = setTimeout(() => setFetched(fetched.filter(({ exp = Infinity }) => exp > Date.now())), Math.min(next - Date.now(), SLEEP_MAX_MS));
    return () => clearTimeout(timer);
  }, [fetched]);

  return [useMemo(() => fetched.map((message) => find(loaded, message.cseq ?? 0) ?? message), [fetched, loaded]), add];
}
