/** A message and all that answer it, with a composer for another reply. */
import { type KeyboardEvent, type ReactElement, useEffect, useMemo, useRef } from "react";
import { useModels, useThreadWindow } from "../react/index.ts";
import { describeFailure, otherOf } from "../ui/index.ts";
import { Composer } from "./composer.tsx";
import { useUi } from "./context.ts";
import { Heading, IconButton } from "./controls.tsx";
import type { MessageHost } from "./message-host.ts";
import { MessageList } from "./message-list.tsx";
import { useDropArea } from "./tray.tsx";

export interface ThreadProps {
  readonly conv: string;
  /** The `cseq` of its first message. */
  readonly root: number;
  readonly onClose?: (() => void) | undefined;
  /** The user wants to see a message in its conversation. Keep the function the same between renders. */
  readonly onShow?: ((cseq: number) => void) | undefined;
}

export function Thread({ conv, root, onClose, onShow }: ThreadProps): ReactElement {
  const [models, { t }, [state, window]] = [useModels(), useUi(), useThreadWindow(conv, root)];
  const [field, closer, draft, isGroup] = [useRef<HTMLTextAreaElement>(null), useRef<HTMLButtonElement>(null), models.draft(conv, root), otherOf(models.chat, conv) === undefined];
  const host = useMemo(
    (): MessageHost => ({ place: conv, window, draft, isGroup, focusComposer: () => field.current?.focus(), jumpTo: onShow ?? ((cseq) => void window.jumpTo(cseq)) }),
    [conv, window, draft, isGroup, onShow, field],
  );
  useEffect(() => void (document.activeElement !== field.current && closer.current?.focus()), [field, closer]);
  const { error, isIncomplete, count } = window.source;
  const replies = count === undefined ? t("Loading…") : count === 0 ? t("No replies") : count === 1 ? t("1 reply") : t("{count} replies", { count });
  return (
    <section aria-label={t("Thread")} onKeyDown={({ key }: KeyboardEvent) => key === "Escape" && onClose?.()} {...useDropArea("thread", conv, draft)}>
      <header className="bar">
        <div className="title">
          <Heading>{t("Thread")}</Heading>
          <p role="status">{error ? describeFailure(t("load all replies"), error, t) : isIncomplete ? t("Some older replies may be missing.") : replies}</p>
        </div>
        {onClose && <IconButton ref={closer} icon="close" label={t("Close thread")} onClick={onClose} />}
      </header>
      <MessageList host={host} state={state} label={t("Replies")} />
      <Composer conv={conv} thread={root} fieldRef={field} onSent={() => window.toEnd()} />
    </section>
  );
}
