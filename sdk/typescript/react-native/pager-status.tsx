/** The end of a list that loads page by page. */
import type { ReactElement } from "react";
import { ActivityIndicator, View } from "react-native";
import { useUi } from "./context.ts";
import { Button, Hint } from "./controls.tsx";
import type { Pager } from "./hooks.ts";

export function PagerStatus({ pager }: { pager: Pager }): ReactElement | null {
  const { theme, strings } = useUi();
  if (pager.state === "loading") return <ActivityIndicator aria-label={strings.loading} color={theme.accent} style={{ padding: 12 }} />;
  if (pager.error === undefined) return null;
  return (
    <View>
      <Hint>{strings.failure(pager.error)}</Hint>
      <Button kind="plain" label={strings.tryAgain} onPress={pager.loadMore} />
    </View>
  );
}
