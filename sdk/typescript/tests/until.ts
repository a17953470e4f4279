/** Waiting for what a chat shows, instead of for time. */
import type { ChatClient } from "../client/types.ts";

const TIME_MAX_MS = 30_000;

/** Waits until it holds; looks again at every change. */
export async function until(chat: ChatClient, what: string, holds: () => boolean): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    const look = () => {
      if (!holds()) return;
      stop();
      clearTimeout(timer);
      resolve();
    };
    const stop = chat.listen(look);
    const timer = setTimeout(() => (stop(), reject(new Error(`not in time: ${what}`))), TIME_MAX_MS);
    look();
  });
}
