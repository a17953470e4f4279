/** Short sentences at the lower edge that go away by themselves, mostly about what did not work. */
import { describeFailure } from "chatcells/ui";
import { h } from "./dom.ts";

/** Enough to read two lines. */
const SHOWN_MS = 6_000;

export function notice(text: string): void {
  document.querySelector(".notice")?.remove();
  const element = h("p", { class: "notice", role: "status" });
  // All behind an open dialog is out of reach, for screen readers, too.
  ([...document.querySelectorAll("dialog[open]")].at(-1) ?? document.body).append(element);
  // A live region speaks only of what changes after it is there.
  setTimeout(() => element.append(text), 50);
  setTimeout(() => element.remove(), SHOWN_MS);
}

/** Waits for `work`, and reports a failure. `action` completes "Could not …". True: it is done, or waits in the outbox. */
export async function attempt(action: string, work: Promise<unknown>): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (error) {
    if (isQueued(error)) return true;
    notice(describeFailure(action, error));
    return false;
  }
}

/** The change has timed out, and is still to be sent. */
export function isQueued(error: unknown): boolean {
  return (error as { queued?: boolean } | undefined)?.queued === true;
}
