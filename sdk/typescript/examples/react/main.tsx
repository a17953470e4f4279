/** Opens the client once, outside React, and renders the app. Open the page as `/#server=http://127.0.0.1:8080&token=JWT`. */
import { openClient } from "chatcells";
import { ChatProvider } from "chatcells/react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./app.tsx";

const root = createRoot(document.querySelector("#app") ?? document.body);
const settings = new URLSearchParams(location.hash.slice(1));
try {
  // A real application passes a function that fetches a token from its backend.
  const client = await openClient({ urls: [settings.get("server") ?? "http://127.0.0.1:8080"], token: settings.get("token") ?? "" });
  root.render(
    <StrictMode>
      <ChatProvider client={client}>
        <App />
      </ChatProvider>
    </StrictMode>,
  );
} catch (error) {
  root.render(<p role="alert">{String(error)}</p>);
}
