/** Asks before a sign-out, and warns about the messages that it would discard. */
import type { ChatClient } from "chatcells";
import { confirmed } from "./dialog.ts";
import { countWaiting } from "./upload-tray.ts";

const EXPLANATION = "Signing out removes your chats and drafts from this browser, in all tabs. Sent messages return when you sign in again.";

export async function confirmSignOut(chat: ChatClient): Promise<boolean> {
  const unsent = (await chat.countUnsent()) + countWaiting();
  if (unsent === 0) return confirmed("Sign out?", EXPLANATION, "Sign out");
  const warning = `${unsent === 1 ? "1 message has" : `${unsent} messages have`} not been sent, and will be lost.`;
  return confirmed("Sign out?", `${warning} ${EXPLANATION}`, "Discard and sign out");
}
