/** The app of `react-rooms.test.ts`. */
import { bodyText, openClient } from "chatcells";
import { ChatProvider, useConversation, useMessages, useRoom, useSendDelay, useSignals } from "chatcells/react";
import { type ReactElement, StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";

function Room({ conv }: { conv: string }): ReactElement {
  const [{ name, status, messages, join }, isMember, { send }, delay] = [useRoom(conv), !!useConversation(conv), useMessages(conv), useSendDelay(conv)];
  const [heard, setHeard] = useState("");
  const signal = useSignals(conv, ({ from, data }) => setHeard(`${from}: ${data}`));
  const actions = isMember ? { Wave: () => signal("wave"), Send: () => send("Hello") } : { Join: join };
  return (
    <main>
      <h1>{`${name} is ${status}`}</h1>
      {Object.entries(actions).map(([label, act]) => (
        <button key={label} type="button" onClick={act}>
          {label}
        </button>
      ))}
      {messages.map(({ cseq, body, streaming }) => (
        <p key={cseq}>{`${bodyText(body)}${streaming ? "…" : ""}`}</p>
      ))}
      <p>{heard}</p>
      <p>{delay && `Delayed: ${delay.reason}`}</p>
    </main>
  );
}

const fields = new URLSearchParams(location.hash.slice(1));
const client = await openClient({ urls: [fields.get("server") ?? ""], token: fields.get("token") ?? "" });
createRoot(document.body.appendChild(document.createElement("div"))).render(
  <StrictMode>
    <ChatProvider client={client}>
      <Room conv={fields.get("conv") ?? ""} />
    </ChatProvider>
  </StrictMode>,
);
