/** A message with all its replies, and a composer that adds one. Offline, it shows those that are stored. */
import { type ReactElement, useCallback } from "react";
import { View } from "react-native";
import type { ClientMessage } from "../client/types.ts";
import { useModels, useThreadWindow } from "../react/index.ts";
import { Composer, type ComposerExtensions } from "./composer.tsx";
import { useUi } from "./context.ts";
import { Hint } from "./controls.tsx";
import { usePlace } from "./hooks.ts";
import { WaitingChanges } from "./waiting-changes.tsx";
import { WindowView } from "./window-view.tsx";

export interface ThreadProps extends ComposerExtensions {
  readonly conv: string;
  /** The `cseq` of the first message. */
  readonly root: number;
}

export function Thread({ conv, root, ...extensions }: ThreadProps): ReactElement {
  const place = usePlace(conv);
  const [{ strings }, [, window], draft] = [useUi(), useThreadWindow(place, root), useModels().draft(place, root)];
  const onEdit = useCallback((message: ClientMessage) => draft.edit(message), [draft]);
  return (
    <View style={{ flex: 1 }}>
      <WindowView key={`${place} ${root}`} window={window} onEdit={onEdit} footer={window.source.isIncomplete && <Hint>{strings.repliesIncomplete}</Hint>} />
      <WaitingChanges conv={place} />
      <Composer {...extensions} conv={place} thread={root} />
    </View>
  );
}
