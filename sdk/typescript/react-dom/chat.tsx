/** A whole chat in one element. It opens its client in the browser, so a server renders only its frame. */
import { type ReactElement, useEffect, useEffectEvent, useRef, useState } from "react";
import { openClient } from "../client/index.ts";
import type { ChatClient, ClientOptions } from "../client/types.ts";
import { ChatProvider, useSignedOut } from "../react/index.ts";
import { modelsOf } from "../ui/index.ts";
import { browserStorage } from "./browser-storage.ts";
import { ChatUi } from "./chat-ui.tsx";
import { ChatView } from "./chat-view.tsx";
import { ConnectionBar } from "./connection-bar.tsx";
import { useUi } from "./context.ts";
import { ChatFrame, type ChatFrameProps } from "./frame.tsx";
import { Messenger, type MessengerProps } from "./messenger.tsx";

export interface ChatProps extends ChatFrameProps, MessengerProps, Pick<ClientOptions, "token" | "database"> {
  /** The cluster's base URL, such as `https://chat.example.org`. */
  readonly url: string;
  /** The ID in the token. The users of one browser are told apart by it. */
  readonly user: string;
  /** Shows only this conversation, without the list. */
  readonly conv?: string | undefined;
}

/** `children` stand above it, and can use the hooks, for example for a sign-out button. */
export function Chat(props: ChatProps): ReactElement {
  return <Session key={JSON.stringify([props.url, props.user, props.database])} {...props} />;
}

function Session({ url, user, token, database, conv, open, onNavigate, menuItems, children, ...frame }: ChatProps): ReactElement {
  const [client, setClient] = useState<ChatClient | "failed">();
  const closed = useRef<Promise<unknown>>(undefined);
  const latestToken = useEffectEvent(() => (typeof token === "string" ? token : token()));
  useEffect(() => {
    // In strict mode, the second client must find the store of the first one free.
    const opening = Promise.resolve(closed.current).then(async () => {
      const chat = await openClient({ urls: [url], user, database, token: () => latestToken() });
      modelsOf(chat, () => browserStorage(chat, database));
      return chat;
    });
    let isWanted = true;
    const fail = (error: unknown): void => {
      console.error("chatcells: failed to open the client:", error);
      setClient("failed");
    };
    opening.then((chat) => isWanted && setClient(chat), fail);
    return () => {
      isWanted = false;
      setClient(undefined);
      closed.current = opening.then((chat) => chat.close()).catch(console.warn);
    };
  }, [url, user, database]);
  if (client === undefined || client === "failed") return <ChatFrame {...frame}><Placeholder hasFailed={client === "failed"} /></ChatFrame>;
  return (
    <ChatProvider client={client}>
      <ChatUi {...frame}>
        {children}
        <SignedIn>{conv === undefined ? <Messenger open={open} onNavigate={onNavigate} menuItems={menuItems} /> : <ChatView conv={conv} />}</SignedIn>
      </ChatUi>
    </ChatProvider>
  );
}

function Placeholder({ hasFailed }: { hasFailed: boolean }): ReactElement {
  const { t } = useUi();
  return <p className="empty" role="status">{hasFailed ? t("The chat could not be opened.") : t("Loading…")}</p>;
}

function SignedIn({ children }: { children: ReactElement }): ReactElement {
  const [{ t }, signedOut] = [useUi(), useSignedOut()];
  return signedOut ? <p className="empty" role="status">{t("You are signed out.")}</p> : <><ConnectionBar />{children}</>;
}
