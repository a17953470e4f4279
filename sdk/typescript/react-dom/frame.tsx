/** The element that carries the styles, with the dialogs, menus and notices above its content. It needs no client. */
import { type MouseEvent, type ReactElement, type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import { createPortal } from "react-dom";
import { describeFailure, isQueued, translator } from "../ui/index.ts";
import { LayerContext, type Ui, UiContext, type UiOptions } from "./context.ts";

/** Enough to read two lines. */
const NOTICE_MS = 6_000;
/** A live region announces only what changes after it is in the page. */
const ANNOUNCE_MS = 50;

export interface ChatFrameProps extends UiOptions {
  readonly className?: string | undefined;
  /** The default is that of the surrounding page. */
  readonly dir?: "ltr" | "rtl" | undefined;
  readonly children?: ReactNode;
}

interface Layer {
  readonly key: number;
  readonly content: ReactNode;
  readonly remove: () => void;
}

export function ChatFrame({ className, dir, children, ...options }: ChatFrameProps): ReactElement {
  const { strings, locale, isPage, renderBody, renderAttachment, renderEmpty, isMarkdown, trustsAvatar, hrefOf } = options;
  const [root, count, clicked] = [useRef<HTMLDivElement>(null), useRef(0), useRef<Element>(null)];
  const [layers, setLayers] = useState<readonly Layer[]>([]);
  const [notice, setNotice] = useState<{ key: number; text: string }>();
  const actions = useMemo(() => {
    const t = translator(strings ?? {});
    const notify = (text: string): void => setNotice({ key: ++count.current, text });
    const show = (content: ReactNode): void => {
      const layer: Layer = { key: ++count.current, content, remove: () => setLayers((layers) => layers.filter((other) => other !== layer)) };
      setLayers((layers) => [...layers, layer]);
    };
    const attempt = async (action: string, work: Promise<unknown>): Promise<boolean> => {
      const [result] = await Promise.allSettled([work]);
      if (result.status === "fulfilled" || isQueued(result.reason)) return true;
      console.warn(`chatcells: failed to ${action}:`, result.reason);
      notify(describeFailure(action, result.reason, t));
      return false;
    };
    return { t, notify, show, attempt, queue: (work: Promise<unknown>): void => void attempt(t("save the change"), work) };
  }, [strings, count]);
  const ui = useMemo(
    (): Ui => ({ ...actions, locale, isPage, renderBody, renderAttachment, renderEmpty, isMarkdown, trustsAvatar, hrefOf }),
    [actions, locale, isPage, renderBody, renderAttachment, renderEmpty, isMarkdown, trustsAvatar, hrefOf],
  );

  // If the first click of a double click opens or closes a menu or a dialog, the second would hit something that the user has not seen.
  const ignoreClickThrough = (event: MouseEvent): void => {
    const layer = (event.target as Element).closest("dialog, [popover]");
    if (event.detail > 1 && layer !== clicked.current) {
      event.preventDefault();
      event.stopPropagation();
    } else {
      clicked.current = layer;
    }
  };
  return (
    <UiContext value={ui}>
      <div ref={root} className={className ? `chatcells ${className}` : "chatcells"} dir={dir} onClickCapture={ignoreClickThrough}>
        {children}
        {layers.map(({ key, content, remove }) => (
          <LayerContext key={key} value={remove}>
            {content}
          </LayerContext>
        ))}
        {notice && root.current && <Notice key={notice.key} text={notice.text} root={root.current} />}
      </div>
    </UiContext>
  );
}

function Notice({ text, root }: { text: string; root: Element }): ReactNode {
  const [phase, setPhase] = useState<"empty" | "shown" | "gone">("empty");
  useEffect(() => {
    const timers = [setTimeout(setPhase, ANNOUNCE_MS, "shown"), setTimeout(setPhase, NOTICE_MS, "gone")];
    return () => timers.forEach(clearTimeout);
  }, []);
  // All behind an open dialog is out of reach, also for screen readers.
  const host = [...root.querySelectorAll("dialog[open]")].at(-1) ?? root;
  return phase !== "gone" && createPortal(<p className="notice" role="status">{phase === "shown" && text}</p>, host);
}
