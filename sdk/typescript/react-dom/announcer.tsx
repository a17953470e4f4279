/** The log from which a screen reader announces incoming messages. An entry goes when its message is edited or gone. */
import { type ReactElement, type ReactNode, useEffect, useState } from "react";
import type { ClientMessage } from "../client/types.ts";
import { useChat, useMessage } from "../react/index.ts";
import { senderName, summarize } from "../ui/index.ts";
import { useReading } from "./context.ts";

/** No user listens to a longer backlog. */
const ENTRIES_MAX = 5;

export function Announcer({ place }: { place: string }): ReactElement {
  const [chat, { t }] = [useChat(), useReading()];
  const [entries, setEntries] = useState<readonly ClientMessage[]>([]);
  useEffect(
    () =>
      chat.listen((update) => {
        if (update.kind === "incoming" && update.conv === chat.conversation(place)?.id) setEntries((entries) => [...entries.slice(1 - ENTRIES_MAX), update.message]);
      }),
    [chat, place],
  );
  return <div className="spoken" role="log" aria-label={t("New messages")}>{entries.map(({ cseq, rev }) => <Entry key={`${cseq} ${rev}`} place={place} cseq={cseq} rev={rev} />)}</div>;
}

function Entry({ place, cseq, rev }: { place: string; cseq: number | undefined; rev: number }): ReactNode {
  const [reading, message] = [useReading(), useMessage(place, cseq)];
  return message?.rev === rev && <p>{`${senderName(message, reading)}: ${summarize(message.body, reading.t)}`}</p>;
}
