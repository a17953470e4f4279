/** One row of a list of messages: a message, or a line between them. */
import type { ReactElement } from "react";
import type { ClientMessage } from "../client/types.ts";
import { indexOf, type Row } from "../ui/arrange.ts";
import { useUi } from "./context.ts";
import { Label } from "./controls.tsx";
import { useVoice } from "./hooks.ts";
import { MessageBubble, type MessageBubbleProps } from "./message-bubble.tsx";
import { dayName } from "./time.ts";

export type RowContext = Omit<MessageBubbleProps, "message" | "isFirst" | "quoted" | "isMarked"> & {
  /** Where quoted messages are looked up. Without it, replies have no quote. */
  readonly quotable?: readonly ClientMessage[] | undefined;
  readonly marked?: number | undefined;
};

export function renderRow(row: Row, { quotable, marked, ...context }: RowContext): ReactElement {
  if (row.kind !== "message") return <Line row={row} />;
  const { message, first } = row;
  const quoted = message.re === undefined || !quotable ? undefined : (find(quotable, message.re) ?? null);
  return <MessageBubble {...context} message={message} isFirst={first} quoted={quoted} isMarked={marked !== undefined && message.cseq === marked} />;
}

export function find(messages: readonly ClientMessage[], cseq: number): ClientMessage | undefined {
  const message = messages[indexOf(messages, cseq)];
  return message?.cseq === cseq ? message : undefined;
}

function Line({ row }: { row: Exclude<Row, { kind: "message" }> }): ReactElement {
  const [{ theme, strings }, { user, nameOf }] = [useUi(), useVoice()];
  const text = row.kind === "day" ? dayName(row.ts, strings) : row.kind === "new" ? strings.newMessages : strings.notices(row.notices, user, nameOf);
  return (
    <Label scale={0.8} bold={row.kind !== "change"} color={row.kind === "new" ? theme.accent : theme.muted} style={{ textAlign: "center", paddingHorizontal: 24, paddingTop: 12, paddingBottom: 4 }}>
      {text}
    </Label>
  );
}
