/** Starts the page: signs in, opens the chat, shows it. */
import { ignoreStrayDrops } from "./drop.ts";
import { openGate } from "./gate.ts";
import { learnGateways } from "./gateways.ts";
import { ignoreClickThrough } from "./gestures.ts";
import { identify } from "./identity.ts";
import { showSignIn } from "./sign-in.ts";
import { showFailure } from "./sign-in-status.ts";

const identity = identify();
if (identity === undefined) {
  await showSignIn();
} else {
  ignoreStrayDrops();
  ignoreClickThrough();
  void learnGateways();
  await openGate(identity).catch((error: Error) => showFailure(error.message));
}

// The user may have signed out while the page was in the back-forward cache.
addEventListener("pageshow", ({ persisted }) => persisted && location.reload());

// A new fragment alone loads nothing.
addEventListener("hashchange", () => /[#&]token=/.test(location.hash) && location.reload());

if ("serviceWorker" in navigator) {
  navigator.serviceWorker.addEventListener("message", (event) => {
    location.hash = (event.data as { open: string }).open;
  });
  // Without it the page works all the same, only not offline.
  navigator.serviceWorker.register("worker.js").catch(() => undefined);
}
