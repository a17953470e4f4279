/** Asks before a sign-out, and warns about the messages that it would discard. */
import type { ChatClient } from "chatcells";
import { confirmed } from "./dialog.ts";

const EXPLANATION = "Signing out removes your chats and drafts from this browser, in all tabs. Sent messages return when you sign in again.";

export async function confirmSignOut(chat: ChatClient): Promise<boolean> {
  const unsent = await chat.countUnsent();
  if (unsent === 0) return confirmed("Sign out?", EXPLANATION, "Sign out");
  const [one, many] = chat.pendingChanges().length > 0 ? ["change", "messages and changes"] : ["message", "messages"];
  const warning = `${unsent === 1 ? `1 ${one} has` : `${unsent} ${many} have`} not been sent, and will be lost.`;
  return confirmed("Sign out?", `${warning} ${EXPLANATION}`, "Discard and sign out");
}
