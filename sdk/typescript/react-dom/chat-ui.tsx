/** What every component must stand in. It goes inside a `ChatProvider`. */
import { type ReactElement, useEffect, useMemo } from "react";
import { useChat, useModels, useNames } from "../react/index.ts";
import { actionOf, describeFailure, listUsers, modelsOf, translator } from "../ui/index.ts";
import { browserStorage } from "./browser-storage.ts";
import { ReadingContext, useClientValue, useUi } from "./context.ts";
import { ChatFrame, type ChatFrameProps } from "./frame.tsx";

export function ChatUi({ children, ...props }: ChatFrameProps): ReactElement {
  const [chat, { strings, locale }] = [useChat(), props];
  modelsOf(chat, () => browserStorage(chat));
  const [names, user] = [useNames(), useClientValue(() => chat.user)];
  const reading = useMemo(() => ({ ...names, user, locale, t: translator(strings ?? {}) }), [names, user, locale, strings]);
  return (
    <ReadingContext value={reading}>
      <ChatFrame {...props}>
        <Outcomes />
        {children}
      </ChatFrame>
    </ReadingContext>
  );
}

/** Tells the user what has become of a change, and keeps the page from closing while that would lose files. */
function Outcomes(): undefined {
  const [models, { t, notify }] = [useModels(), useUi()];
  useEffect(() => {
    const ending = new AbortController();
    addEventListener("beforeunload", (event) => models.isPreparingFiles && event.preventDefault(), ending);
    const stop = models.changes.onOutcome((outcome) => {
      const { nameOf } = models.names.state;
      if (outcome.kind === "failed") notify(describeFailure(actionOf(outcome.change, nameOf, t), outcome.change.error, t));
      else if (outcome.kind === "left-out") notify(t("{names} could not be added to the group.", { names: listUsers(outcome.users, nameOf, t) }));
      else if (outcome.change.command.t === "report") notify(t("Reported. The sender is not notified."));
    });
    ending.signal.addEventListener("abort", stop);
    return () => ending.abort();
  }, [models, t, notify]);
}
