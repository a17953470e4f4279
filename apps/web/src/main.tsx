/** Starts the page: signs in, opens the chat, shows it. */
import { openGate } from "./gate.tsx";
import { learnGateways } from "./gateways.ts";
import { identify } from "./identity.ts";
import { showFailure, showSignIn } from "./screens.tsx";

const identity = identify();
if (identity === undefined) {
  await showSignIn();
} else {
  void learnGateways();
  await openGate(identity).catch((error: Error) => showFailure("The chat could not be opened.", error.message));
}

// Outside a drop area, the browser would replace the page with the file.
addEventListener("drop", (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault());
addEventListener("dragover", (event) => {
  if (!event.dataTransfer?.types.includes("Files") || event.defaultPrevented) return;
  event.preventDefault();
  event.dataTransfer.dropEffect = "none";
});

// The user may have signed out while the page was in the back-forward cache.
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());

// A new fragment alone loads nothing.
addEventListener("hashchange", () => /[#&]token=/.test(location.hash) && location.reload());

if ("serviceWorker" in navigator) {
  navigator.serviceWorker.addEventListener("message", (event) => {
    location.hash = (event.data as { open: string }).open;
  });
  navigator.serviceWorker.register("worker.js").catch((error) => console.warn("the page will not open offline:", error));
}
