/** The bar of pinned messages above a conversation. It shows one at a time, the newest first, and jumps to it on a click. */
import { type ReactNode, useCallback, useState, useSyncExternalStore } from "react";
import { useMessage, useModels } from "../react/index.ts";
import { may, QUEUED, summarize } from "../ui/index.ts";
import { useClientValue, useUi } from "./context.ts";
import { Button, Icon, IconButton } from "./controls.tsx";
import { Confirm } from "./dialog.tsx";
import type { MessageHost } from "./message-host.ts";

/** More than one line can show. */
const PREVIEW_LEN_MAX = 200;

export function PinBar({ host }: { host: MessageHost }): ReactNode {
  const [{ chat, messages }, { t, show, queue }, { place }, [chosen, setChosen]] = [useModels(), useUi(), host, useState<number>()];
  // The server unpins a message that is gone without an event.
  const read = (): string => chat.pinned(place).filter((cseq) => !messages.isGone(place, cseq)).reverse().join();
  const pinned = useSyncExternalStore(useCallback((changed) => messages.listen(changed), [messages]), read, read).split(",").filter(Boolean).map(Number);
  const index = Math.max(0, pinned.indexOf(chosen ?? 0));
  const [cseq, mayUnpin] = [pinned[index], useClientValue(() => may(chat, place, "pin"))];
  const message = useMessage(place, cseq);
  // A button that disappears must not take the focus with it.
  const releaseFocus = useCallback((element: HTMLElement | null) => () => void (element?.contains(document.activeElement) && host.focusComposer?.()), [host]);
  if (cseq === undefined) return undefined;
  const unpin = <Confirm question={t("Unpin this message?")} yes={t("Unpin")} onYes={() => queue(chat.pin(place, cseq, false, QUEUED))}>{t("It is unpinned for everybody in this chat.")}</Confirm>;
  return (
    <section ref={releaseFocus} className="pins" aria-label={t("Pinned messages")}>
      <Button className="pinned" onClick={() => host.jumpTo(cseq)}>
        <Icon name="pin" />
        <span className="title" aria-live="polite" aria-atomic="true">
          <b>{pinned.length === 1 ? t("Pinned message") : t("Pinned message {number} of {count}", { number: index + 1, count: pinned.length })}</b>
          <span dir="auto">{message ? summarize(message.body, t).slice(0, PREVIEW_LEN_MAX) : t("An earlier message")}</span>
        </span>
      </Button>
      {pinned.length > 1 && <IconButton ref={releaseFocus} icon="down" label={t("Next pinned message")} onClick={() => setChosen(pinned[index + 1])} />}
      {mayUnpin && <IconButton ref={releaseFocus} icon="close" label={t("Unpin this message")} onClick={() => show(unpin)} />}
    </section>
  );
}
