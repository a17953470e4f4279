/** Keeps a device registered for push notifications, and reads the ones that arrive. */
import type { ChatClient, DeviceRegistration } from "../client/types.ts";

/** The protocol's limit. */
const CONV_LEN_MAX = 64;

/**
 * Registers the device once the client is connected, and again after each reconnect until the server has accepted it. Returns a function
 * that ends the attempts: call it before you pass a new token. `signOut` removes the registration.
 */
export function keepRegistered(chat: ChatClient, registration: DeviceRegistration, onError: (error: Error) => void): () => void {
  let isTrying = false;
  const attempt = (): void => {
    if (isTrying || chat.connection.state !== "live") return;
    isTrying = true;
    chat.registerDevice(registration).then(stop, (error) => {
      isTrying = false;
      if (chat.connection.state !== "stopped") onError(error);
    });
  };
  const stop = chat.listen(({ kind }) => kind === "connection" && attempt());
  attempt();
  return stop;
}

/** The conversation that a push's data names. `undefined`: it is a badge update, or for another user. */
export function conversationOfPush(data: unknown, user: string | undefined): string | undefined {
  const { conversation, user: recipient } = (data ?? {}) as Record<string, unknown>;
  return recipient === user && typeof conversation === "string" && conversation.length <= CONV_LEN_MAX ? conversation : undefined;
}
