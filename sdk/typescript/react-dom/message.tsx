/** One message: its bubble, how far it has got, its reactions, and the button for everything that can be done with it. */
import { memo, type ReactElement, type ReactNode, useMemo } from "react";
import { bodyMentions } from "../client/bodies.ts";
import type { ClientMessage, MessageState } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import { attachmentsOf, describeUnsent, directWith, forAlbum, isOwn, isReadable, linkPreviewOf, phrase, reactionTotals, type ShownMessage, senderName, summarize, type Translate, textOf, tintOf } from "../ui/index.ts";
import { Attachments, widthOf } from "./attachments.tsx";
import { classes, useReading, useUi } from "./context.ts";
import { Button, Icon, Mark, Spoken } from "./controls.tsx";
import type { MessageHost } from "./message-host.ts";
import { MessageMenu, react } from "./message-menu.tsx";
import { Avatar } from "./people.tsx";
import { isEmojiOnly, markdown, plainText } from "./text.tsx";
import { Time } from "./time.tsx";

const STATES: Record<MessageState, string> = { sending: phrase("Sending"), sent: phrase("Sent"), delivered: phrase("Delivered"), read: phrase("Read"), failed: phrase("Not sent") };

interface MessageProps {
  readonly host: MessageHost;
  readonly message: ShownMessage;
  readonly quoted: ClientMessage | undefined;
  /** The first and the last of those that belong together. */
  readonly first: boolean;
  readonly last: boolean;
  readonly isPinned: boolean;
}

export const Message = memo(function Message({ host, message, quoted, first, last, isPinned }: MessageProps): ReactElement {
  const [{ t, show }, reading] = [useUi(), useReading()];
  const { cseq, re, from, system, deleted, replies = 0 } = message;
  const [mine, files, { root }] = [isOwn(message, reading.user), attachmentsOf(message.body), host.window.source];
  const [isOthers, width] = [host.isGroup && !mine && !system, widthOf(files)];
  const mentioned = !mine && bodyMentions(message.body).includes(reading.user ?? "");
  const sender = senderName(message, reading);
  return (
    <li className={classes({ message: true, mine, system, first, last, mentioned, root: cseq !== undefined && cseq === root })} data-cseq={cseq} tabIndex={-1}>
      <div className="line">
        {isOthers && last && <Avatar place={directWith(from)} />}
        <div className={width ? "bubble media" : "bubble"} style={{ width }} aria-busy={message.streaming}>
          {isOthers && first ? <span className={`sender tint-${tintOf(from)}`} dir="auto" title={from}>{sender}</span> : !message.lost && <span className="spoken">{sender}</span>}
          {re !== undefined && re !== root && !deleted && (
            <Button className="quote" tabIndex={-1} onClick={() => host.jumpTo(re)}>
              <Spoken>{t("Answers")}</Spoken>
              {quoted && !quoted.lost && <b dir="auto">{senderName(quoted, reading)}</b>}
              <span dir="auto">{quoted ? lineOf(quoted, t) : t("An earlier message")}</span>
            </Button>
          )}
          {files.length > 0 && <Attachments host={host} message={message} files={files} />}
          {message.meta !== undefined && <LinkPreview meta={message.meta} />}
          <Text message={message}>
            <span className="details">
              {isPinned && <Mark icon="pin" label={t("Pinned")} />}
              {message.rev > 0 && !deleted && !message.streamed && `${t("edited")} `}
              {message.lost && `${t("about")} `}
              <Time ts={message.ts} reading={reading} as="clock" />
              {message.waiting ? <Mark icon="sending" label={t("Waiting")} /> : mine && !deleted && <Mark icon={message.state} label={t(STATES[message.state])} />}
            </span>
          </Text>
        </div>
        {(!deleted || message.waiting) && (
          <button
            type="button" className="message-menu" tabIndex={-1} aria-label={t("Message actions")} aria-haspopup="menu"
            onClick={({ currentTarget }) => show(<MessageMenu host={host} message={message} opener={currentTarget} />)}
          >
            <Icon name="down" />
          </button>
        )}
      </div>
      {(message.counts || Object.keys(message.reactions).length > 0) && <Reactions host={host} message={message} />}
      {replies > 0 && host.openThread && cseq !== undefined && (
        <Button className="replies" tabIndex={-1} onClick={() => host.openThread?.(cseq)}>
          <Icon name="thread" />
          {replies === 1 ? t("1 reply") : t("{count} replies", { count: replies })}
        </Button>
      )}
      {message.state === "failed" && <Failure place={host.place} message={message} />}
    </li>
  );
});

/** One line for a quote or a list. */
export function lineOf({ body, deleted, lost }: ClientMessage, t: Translate): string {
  return lost ? t("Message lost on the server") : deleted ? t("Message deleted") : summarize(body, t);
}

/** The details float at the end of the last line, or below it when there is no room. */
function Text({ message, children: details }: { message: ClientMessage; children: ReactNode }): ReactElement {
  const [{ t, renderBody, isMarkdown = isStreamed }, { nameOf }, { body, deleted, streaming }] = [useUi(), useReading(), message];
  const [text, custom] = [textOf(body), deleted ? undefined : renderBody?.(message)];
  const isFormatted = !deleted && custom === undefined && isReadable(body) && isMarkdown(message);
  const formatted = useMemo(() => isFormatted && markdown(text), [isFormatted, text]);
  if (deleted) return <div className="text gone">{lineOf(message, t)}{details}</div>;
  const kind = custom !== undefined ? "custom" : isFormatted ? "markdown" : !isReadable(body) ? "data" : text === "" ? "bare" : isEmojiOnly(text) ? "emoji" : "plain";
  return (
    <div className={`text ${kind}`} dir="auto">
      {custom !== undefined ? custom : formatted || plainText(text, bodyMentions(body).flatMap((user) => [user, nameOf(user)]))}
      {streaming && <span className="cursor" role="img" aria-label={t("Still being written")} />}
      {details}
    </div>
  );
}

/** Only the backend can stream, and it does so for an assistant's answers. */
function isStreamed({ streaming, streamed }: ClientMessage): boolean {
  return !!(streaming || streamed);
}

function LinkPreview({ meta }: { meta: unknown }): ReactNode {
  const { url, host, title, description } = linkPreviewOf(meta) ?? {};
  return (
    url && (
      <a className="link-preview" href={url} target="_blank" rel="noopener noreferrer">
        <span className="host" dir="ltr">{host}</span>
        {title && <b dir="auto">{title}</b>}
        {description && <span className="description" dir="auto">{description}</span>}
      </a>
    )
  );
}

function Reactions({ host, message }: { host: MessageHost; message: ShownMessage }): ReactNode {
  const [chat, ui, { t, user, nameOf }] = [useChat(), useUi(), useReading()];
  const chips = reactionTotals(message).map(({ key: sign, users, count }) => {
    const mine = user !== undefined && users.includes(user);
    const unlisted = count > users.length ? [t("{count} more", { count: count - users.length })] : [];
    const names = [...users.map((one) => (one === user ? t("you") : nameOf(one))), ...unlisted].join(", ");
    const waiting = message.waiting?.some(({ command }) => command["key"] === sign);
    return (
      <Button key={sign} className={classes({ chip: true, waiting })} tabIndex={-1} aria-pressed={mine} title={names} onClick={() => react(chat, ui, host, message, sign, !mine)}>
        <span dir="auto">{sign}</span>
        {count > 1 && ` ${count}`}
        <Spoken>{t("from {names}", { names })}</Spoken>
      </Button>
    );
  });
  return chips.length > 0 && <div className="reactions">{chips}</div>;
}

function Failure({ place, message }: { place: string; message: ClientMessage }): ReactElement {
  const [chat, { t, attempt }] = [useChat(), useUi()];
  return (
    <p className="failure">
      <span>{describeUnsent(message.error, attachmentsOf(message.body), t)}</span>
      <Button onClick={() => attempt(t("send the message"), forAlbum(chat, place, message, "retry"))}>{t("Try again")}</Button>
      <Button onClick={() => attempt(t("discard the message"), forAlbum(chat, place, message, "discard"))}>{t("Discard")}</Button>
    </p>
  );
}
