/** What the outbox holds beside a conversation's messages: changes that wait or have failed, and messages that no conversation shows. */
import type { ReactElement, ReactNode } from "react";
import type { PendingChange } from "../client/types.ts";
import { useChat, useModels, useSendDelay, useWaitingChanges } from "../react/index.ts";
import { actionOf, type ChatModels, describeFailure, summarize, textOfChange, titleOf, UserError } from "../ui/index.ts";
import { type Ui, useClientValue, useIsLive, useReading, useUi } from "./context.ts";
import { Button, Icon } from "./controls.tsx";
import { closeDialog, Dialog } from "./dialog.tsx";

/** More would cover the conversation. */
const LISTED_MAX = 3;

export function takeBack({ changes }: ChatModels, { t, attempt }: Ui, change: PendingChange): void {
  void attempt(t("take the change back"), changes.takeBack(change).then((isDone) => isDone || Promise.reject(new UserError("It has been sent already."))));
}

/** Lists a conversation's changes that cannot be sent at the moment. */
export function WaitingBar({ place }: { place: string }): ReactElement {
  const [chat, { show }, { t, nameOf }, [{ waiting }]] = [useChat(), useUi(), useReading(), useWaitingChanges()];
  const isHeld = [!useIsLive(), useSendDelay(place), useClientValue(() => chat.messages(place).at(-1)?.state === "sending")].some(Boolean);
  const all = isHeld ? [...new Set(waiting.filter(({ conv }) => conv === place).map((change) => actionOf(change, nameOf, t)))] : [];
  const actions = [...all.slice(0, LISTED_MAX), ...(all.length > LISTED_MAX ? [t("{count} more", { count: all.length - LISTED_MAX })] : [])].join(", ");
  return (
    <div className="connection" role="status">
      {actions && <span>{t("Waiting to {actions}", { actions })}</span>}
      {actions && <Button onClick={() => show(<Changes />)}>{t("Review")}</Button>}
    </div>
  );
}

/** The buttons below the list of conversations. */
export function Unsent(): ReactElement {
  const [{ t, show }, [{ waiting, failed }, changes], isLive] = [useUi(), useWaitingChanges(), useIsLive()];
  const [orphans, held] = [useClientValue(() => changes.orphans().length), isLive ? 0 : waiting.length];
  const button = (count: number, one: string, many: string, dialog: ReactNode, isFailure = true): ReactNode =>
    count > 0 && (
      <Button className={isFailure ? "unsent danger" : "unsent"} onClick={() => show(dialog)}>
        <Icon name={isFailure ? "failed" : "sending"} />
        {count === 1 ? one : many}
      </Button>
    );
  return (
    <>
      {button(orphans, t("1 message was not sent"), t("{count} messages were not sent", { count: orphans }), <Orphans />)}
      {button(failed.length, t("1 change was not saved"), t("{count} changes were not saved", { count: failed.length }), <Changes />)}
      {button(held, t("1 change is waiting"), t("{count} changes are waiting", { count: held }), <Changes />, false)}
    </>
  );
}

function Changes(): ReactElement {
  const [models, ui, reading, [{ waiting, failed }, changes]] = [useModels(), useUi(), useReading(), useWaitingChanges()];
  const { t, nameOf } = reading;
  const item = (change: PendingChange, title: string, buttons: ReactNode): ReactElement => {
    const [{ conv }, text] = [change, textOfChange(change)];
    return (
      <li key={change.mid}>
        {conv !== undefined && <b dir="auto">{titleOf(conv, models.chat.conversation(conv), reading)}</b>}
        <p className="hint">{title}</p>
        {text && <p dir="auto">{text}</p>}
        {/* The second click of a double click would hit the change that has moved up. */}
        <div className="buttons" onClickCapture={(event) => event.detail > 1 && event.stopPropagation()}>{buttons}</div>
      </li>
    );
  };
  return (
    <Dialog title={t("Unsaved changes")}>
      <p className="hint" role="status">{waiting.length + failed.length === 0 && t("Nothing is left.")}</p>
      <ul className="unsent-texts">
        {failed.map((change) =>
          item(
            change,
            describeFailure(actionOf(change, nameOf, t), change.error, t),
            <>
              {changes.canRetry(change) && <Button onClick={() => ui.queue(changes.retry(change))}>{t("Try again")}</Button>}
              <Button className="danger" onClick={() => changes.dismiss(change)}>{t("Discard")}</Button>
            </>,
          ),
        )}
        {waiting.map((change) => item(change, t("Waiting to {actions}", { actions: actionOf(change, nameOf, t) }), <Button onClick={() => takeBack(models, ui, change)}>{t("Take back")}</Button>))}
      </ul>
    </Dialog>
  );
}

function Orphans(): ReactElement {
  const [{ chat, changes }, { t, attempt }] = [useModels(), useUi()];
  const messages = changes.orphans();
  const discard = (event: { currentTarget: Element }): void => {
    closeDialog(event);
    void attempt(t("discard the messages"), Promise.all(messages.map(({ conv, mid }) => chat.discard(conv, mid))));
  };
  return (
    <Dialog title={t("Messages that were not sent")}>
      <p className="hint">{t("You are no longer in their group, or it no longer exists. Copy what you want to keep.")}</p>
      <ul className="unsent-texts">{messages.map(({ mid, body }) => <li key={mid} dir="auto">{summarize(body, t)}</li>)}</ul>
      <div className="buttons"><Button className="danger" onClick={discard}>{t("Discard all")}</Button></div>
    </Dialog>
  );
}
