/** The question before a sign-out, which deletes the chats and the unsent messages. */
import { useUi } from "chatcells/react-native";
import type { Session } from "./session";

export function useSignOut(session: Session): () => void {
  const { showSheet, attempt } = useUi();
  const ask = (unsent: number | undefined): void => {
    const loss = unsent === 0 ? "" : ` ${unsent ?? "Any"} unsent ${unsent === 1 ? "message" : "messages"} will be lost.`;
    showSheet({ title: `Signing out removes your chats from this device.${loss}`, actions: [{ label: "Sign out", isDestructive: true, run: () => session.signOut() }] });
  };
  return () => attempt(session.countUnsent().then(ask));
}
