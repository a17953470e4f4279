/** The client lists conversations page by page. Searching needs all of them. */
import type { ChatClient } from "chatcells";

let loading: Promise<void> | undefined;

/** Callers share one run. */
export function loadAllConversations(chat: ChatClient): Promise<void> {
  const load = async (): Promise<void> => {
    while (await chat.loadConversations());
  };
  loading ??= load().finally(() => {
    loading = undefined;
  });
  return loading;
}
