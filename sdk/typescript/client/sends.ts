/** Between the outbox and a connection: writes on their way, and their answers. */
import { type Command, isDisabled, refusal } from "./calls.ts";
import type { Answer, Failure } from "./frames.ts";
import type { Link } from "./link.ts";
import type { Outgoing } from "./outbox.ts";
import type { Parts } from "./parts.ts";
import type { Session } from "./session.ts";
import { type ChangeEntry, filesOf, isMessage, type MessageEntry, needsUpload, wireBody } from "./writes.ts";

/** Sends what may go out now. Only on a live connection: what was unanswered before goes first. */
export function sendWrites(parts: Parts, session: Session, link: Link): void {
  const { outbox, clock } = parts;
  outbox.expire(clock.unix());
  for (const { entry, after, attempt } of outbox.next(clock.now(), link.sendRoom, (change) => isAddressable(parts, session, change))) {
    const { mid } = entry;
    if (needsUpload(entry)) {
      session.outputs.push({ do: "upload", mid });
    } else if (isMessage(entry)) {
      link.ask({ ...sendCommand(entry), after }, (answer) => messageAnswered(parts, mid, answer), true);
    } else {
      sendChange(parts, session, link, entry, attempt);
    }
  }
}

/** A change needs the ID of its conversation. That comes with the event of the first message, or with a later page of the list. */
function isAddressable({ archive, outbox }: Parts, { mailbox }: Session, { to, command: { conv, marked } }: ChangeEntry): boolean {
  // An earlier `read` that arrived later would clear the mark.
  if (marked && archive.unreportedReads.has(archive.resolve(to))) return false;
  if (typeof conv !== "string" || !archive.resolve(conv).startsWith("user:")) return true;
  if (outbox.messages().some((message) => message.to === to && message.cseq)) return false;
  return !mailbox.wantMore();
}

function sendCommand(entry: MessageEntry): Command {
  const { mid, to, re } = entry;
  return { t: "send", to: to.startsWith("user:") ? { user: to.slice(5) } : { conv: to }, mid, body: wireBody(entry), re, files: filesOf(entry) };
}

function messageAnswered({ archive, outbox }: Parts, mid: string, answer: Answer | Failure): void {
  if (answer.t === "err") return outbox.refused(mid, answer);
  if (answer.t !== "ok") return;
  const { conv = "", cseq = 0, ts = 0 } = answer;
  // Its event came already, or a snapshot in its place.
  if (cseq <= (archive.get(conv)?.head ?? 0)) outbox.arrived(mid, { conv, cseq, ts });
  else outbox.accepted(mid, { conv, cseq, ts });
}

function sendChange(parts: Parts, session: Session, link: Link, entry: ChangeEntry, attempt: Outgoing["attempt"]): void {
  const { archive, outbox } = parts;
  const conv = typeof entry.command["conv"] === "string" ? archive.resolve(entry.command["conv"]) : undefined;
  const command = { ...entry.command, conv, mid: entry.mid };
  const kept = archive.get(conv ?? "");
  const head = Math.max(kept?.head ?? 0, kept?.behind?.cseq ?? 0);
  const answered = (answer: Answer | Failure): void => {
    if (!outbox.get(entry.mid)) return;
    if (answer.t !== "err" || (answer.code === 404 && isMoot(parts, command))) {
      session.mailbox.confirmed(command, head, attempt);
      outbox.done(entry, answer.t === "ok" ? answer.conv : undefined);
    } else if (isDisabled(command, answer, session.features)) {
      outbox.fail(entry.mid, refusal(answer));
    } else {
      outbox.refused(entry.mid, answer);
    }
  };
  link.ask(command, answered, true);
}

/** Whether a 404 means that the change has its effect already, perhaps by an earlier attempt. */
function isMoot({ archive }: Parts, { t, conv, cseq }: Command): boolean {
  return t === "leave" || (t === "del" && archive.isGone(conv as string, cseq as number));
}
