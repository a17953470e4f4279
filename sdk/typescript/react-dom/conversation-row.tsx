/** One conversation in the list: its name, its newest message or its draft, and what is unread. */
import { memo, type ReactElement } from "react";
import { useModels } from "../react/index.ts";
import { isMuted, isOwn, placeOf, type ShownConversation, senderName, titleOf } from "../ui/index.ts";
import { classes, useReading, useUi } from "./context.ts";
import { ChatLink, Icon, Mark, Spoken } from "./controls.tsx";
import { lineOf } from "./message.tsx";
import { Face, useTypingText } from "./people.tsx";
import { Time } from "./time.tsx";

/** More than a line of preview can show. */
const PREVIEW_LEN_MAX = 200;

interface RowProps {
  readonly conversation: ShownConversation;
  readonly isCurrent: boolean;
  /** In search results, where namesakes must be told apart. */
  readonly showsId: boolean;
  readonly onOpen: (conv: string) => void;
}

export const ConversationRow = memo(function ConversationRow({ conversation, isCurrent, showsId, onOpen }: RowProps): ReactElement {
  const place = placeOf(conversation);
  const [models, reading, typing] = [useModels(), useReading(), useTypingText(place)];
  const [{ t }, { last, unread, mentions = 0, marked, with: other, waiting }, muted] = [reading, conversation, isMuted(conversation)];
  const draft = isCurrent ? "" : models.draftText(place);
  const isNamed = last && !last.deleted && (isOwn(last, reading.user) || (conversation.kind === "group" && !last.system));
  const line = draft || (last ? (isNamed ? `${senderName(last, reading)}: ` : "") + lineOf(last, t) : t("No messages yet"));
  return (
    <li>
      <ChatLink conv={place} aria-current={isCurrent ? "page" : undefined} onOpen={() => onOpen(place)}>
        <Face place={place} />
        <span className="name" dir="auto">
          {titleOf(place, conversation, reading)}
          {showsId && other !== undefined && reading.nameOf(other) !== other && <bdi className="hint"> {other}</bdi>}
        </span>
        {last && <Time ts={last.ts} reading={reading} as="brief" />}
        <span className={classes({ preview: true, typing })} dir="auto">
          {!typing && draft && <span className="draft">{t("Draft:")} </span>}
          {typing ?? line.slice(0, PREVIEW_LEN_MAX)}
        </span>
        <span className={classes({ marks: true, muted })}>
          {waiting && <Mark icon="sending" label={t("Waiting")} />}
          {muted && <Icon name="muted" />}
          {muted && <Spoken>{t("muted")}</Spoken>}
          <Badges unread={unread} mentions={mentions} />
          {marked && unread === 0 && <span className="unread marked"><Spoken>{t("marked unread")}</Spoken></span>}
        </span>
      </ChatLink>
    </li>
  );
});

export function Badges({ unread, mentions }: { unread: number; mentions: number }): ReactElement {
  const { t } = useUi();
  return (
    <>
      {mentions > 0 && <span className="unread">@<Spoken> {t("mentions you")}</Spoken></span>}
      {unread > 0 && <span className="unread">{unread > 999 ? "999+" : unread}<Spoken> {t("unread")}</Spoken></span>}
    </>
  );
}
