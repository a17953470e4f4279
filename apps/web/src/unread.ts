/** Messages that end by themselves are unread only as long as they are there: they must be here to be counted. */
import type { ChatClient } from "chatcells";

/** To be called when conversations have come whose messages are not all here. */
export async function countUnread(chat: ChatClient): Promise<void> {
  for (const { id } of chat.conversations()) {
    try {
      while (isUncertain(chat, id) && (await chat.loadOlder(id)));
    } catch {
      // Offline: the next connection tries again.
      return;
    }
  }
}

function isUncertain(chat: ChatClient, id: string): boolean {
  const { timer, read = 0, unread = 0 } = chat.conversation(id) ?? {};
  return !!timer?.ms && unread > chat.messages(id).filter(({ cseq = 0, deleted }) => cseq > read && !deleted).length;
}
