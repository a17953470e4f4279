/** Searches the messages of one conversation, or of all, while the user types. */
import { type ReactElement, useState } from "react";
import { FlatList, Pressable, StyleSheet, Text, View } from "react-native";
import type { FoundMessage } from "../client/types.ts";
import { useConversation, useSearch } from "../react/index.ts";
import { cut } from "../ui/highlight.ts";
import type { MessageSearch as Search, SearchResult } from "../ui/search.ts";
import { useUi } from "./context.ts";
import { Field, Hint, Label, LoadStatus } from "./controls.tsx";
import { useFill, useIsLive, useVoice } from "./hooks.ts";
import { briefly } from "./time.ts";
import { senderOf, titleOf } from "./words.ts";

export interface MessageSearchProps {
  /** By default, all conversations are searched. */
  readonly conv?: string | undefined;
  readonly onOpen: (message: FoundMessage) => void;
}

export function MessageSearch({ conv, onOpen }: MessageSearchProps): ReactElement {
  const [query, setQuery] = useState("");
  const [{ strings }, isLive, [{ results, isSearching, hasMore, isIncomplete, error }, search]] = [useUi(), useIsLive(), useSearch(query, conv)];
  const isDone = query.trim() !== "" && !isSearching && !hasMore && error === undefined;
  return (
    <View style={styles.fill}>
      <Field label={strings.search} value={query} onChangeText={setQuery} autoFocus returnKeyType="search" style={styles.field} />
      {!isLive && <Hint>{strings.searchOffline}</Hint>}
      <FlatList
        {...useFill(() => error === undefined && search.loadMore(), hasMore)}
        data={results}
        keyExtractor={({ place, cseq }) => `${place} ${cseq}`}
        renderItem={({ item }) => <Result {...item} search={search} onOpen={onOpen} />}
        keyboardShouldPersistTaps="handled"
        ListEmptyComponent={isDone ? <Hint>{strings.noResults}</Hint> : undefined}
        ListFooterComponent={
          <>
            <LoadStatus isLoading={isSearching && isLive} error={error} onRetry={hasMore ? () => search.loadMore() : undefined} />
            {isIncomplete && <Hint>{strings.resultsIncomplete}</Hint>}
          </>
        }
      />
    </View>
  );
}

function Result({ place, cseq, message, search, onOpen }: SearchResult & Pick<MessageSearchProps, "onOpen"> & { search: Search }): ReactElement {
  const [{ theme, strings }, voice, conversation] = [useUi(), useVoice(), useConversation(place)];
  const { text, spans } = search.excerpt(message, strings.translate);
  let key = 0;
  const mark = (match: string): ReactElement => (
    <Text key={key++} testID="match" style={{ color: theme.text, fontWeight: "600" }}>
      {match}
    </Text>
  );
  return (
    <Pressable role="button" onPress={() => onOpen({ ...message, cseq, conv: conversation?.id ?? place })} style={({ pressed }) => [styles.result, pressed && { backgroundColor: theme.field }]}>
      <View style={styles.head}>
        <Label bold numberOfLines={1} style={styles.fill}>
          {titleOf(conversation, voice)}
        </Label>
        <Label scale={0.8} color={theme.muted}>
          {briefly(message.ts, strings)}
        </Label>
      </View>
      <Label scale={0.92} color={theme.muted} numberOfLines={2}>
        {senderOf(message, voice)}: {cut<ReactElement | string>(text, spans, mark, (plain) => [plain])}
      </Label>
    </Pressable>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  field: { marginHorizontal: 16, marginVertical: 8 },
  result: { gap: 2, paddingHorizontal: 16, paddingVertical: 10 },
  head: { flexDirection: "row", alignItems: "center", gap: 8 },
});
