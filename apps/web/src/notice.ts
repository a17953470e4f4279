/** Short sentences at the lower edge that go away by themselves, mostly about what did not work. */
import type { Refusal } from "chatcells";
import { h } from "./dom.ts";

/** Enough to read two lines. */
const SHOWN_MS = 6_000;

export function notice(text: string): void {
  document.querySelector(".notice")?.remove();
  const element = h("p", { class: "notice", role: "status" });
  // All behind an open dialog is out of reach, for screen readers, too.
  (document.querySelector("dialog[open]") ?? document.body).append(element);
  // A live region speaks only of what changes after it is there.
  setTimeout(() => element.append(text), 50);
  setTimeout(() => element.remove(), SHOWN_MS);
}

/** Waits for `work` and says it when the answer is no. True: it is done. */
export async function attempt(work: Promise<unknown>): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (error) {
    notice(explain(error));
    return false;
  }
}

export function explain(error: unknown): string {
  const { code, reason, temporary, message } = error as Partial<Refusal>;
  if (reason === "unknown_command") return "This server cannot do that yet.";
  if (temporary) return `That did not work just now (${message}). Please try again later.`;
  switch (code) {
    case 403:
      return `${reason === "rejected" ? "That was refused" : "You are not allowed to do that"}${message === reason ? "." : `: ${message}`}`;
    case 404:
      return "That no longer exists, or you do not have access to it.";
    case 413:
      return "That exceeds a size limit.";
    default:
      return "That did not work.";
  }
}
