/** Between the outbox and a connection: messages on their way, and their answers. */
import type { Answer, Failure } from "./frames.ts";
import type { Link } from "./link.ts";
import type { Parts } from "./parts.ts";

/** Sends what may go out now. Only on a live connection: what was unanswered before goes first. */
export function sendMessages(parts: Parts, link: Link): void {
  const { outbox, clock } = parts;
  outbox.expire(clock.unix());
  for (const { entry, after } of outbox.next(clock.now(), link.sendRoom)) {
    const { mid, to, re, files, body } = entry;
    const target = to.startsWith("user:") ? { user: to.slice(5) } : { conv: to };
    const command = { t: "send", to: target, mid, body: JSON.parse(body), after, re, files };
    link.ask(command, (answer) => answered(parts, mid, answer), true);
  }
}

function answered({ archive, outbox, clock }: Parts, mid: string, answer: Answer | Failure): void {
  if (answer.t === "err") return outbox.refused(mid, answer, clock);
  if (answer.t !== "ok") return;
  const { conv = "", cseq = 0, ts = 0 } = answer;
  // Its event came already, or a snapshot in its place.
  if (cseq <= (archive.get(conv)?.head ?? 0)) outbox.arrived(mid, { conv, cseq, ts });
  else outbox.accepted(mid, { conv, cseq, ts });
}
