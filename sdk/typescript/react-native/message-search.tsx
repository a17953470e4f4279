/** Searches the messages of one conversation, or of all, while the user types. */
import { type ReactElement, useEffect, useMemo, useState } from "react";
import { FlatList, Pressable, StyleSheet, View } from "react-native";
import type { FoundMessage } from "../client/types.ts";
import { useChat, useConversation } from "../react/index.ts";
import { useUi } from "./context.ts";
import { Field, Hint, Label } from "./controls.tsx";
import { useIsLive, usePager, useVoice } from "./hooks.ts";
import { PagerStatus } from "./pager-status.tsx";
import { briefly } from "./time.ts";
import { signedLineOf, titleOf } from "./words.ts";

const TYPING_PAUSE_MS = 300;
/** At four bytes a character, it fits the server's 256 bytes. */
const QUERY_LEN_MAX = 64;

export interface MessageSearchProps {
  /** By default, all conversations are searched. */
  readonly conv?: string | undefined;
  readonly onOpen: (message: FoundMessage) => void;
}

export function MessageSearch({ conv, onOpen }: MessageSearchProps): ReactElement {
  const { strings } = useUi();
  const [text, setText] = useState("");
  const [query, setQuery] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setQuery(text.trim()), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return (
    <View style={styles.fill}>
      <Field label={strings.search} value={text} onChangeText={setText} maxLength={QUERY_LEN_MAX} autoFocus returnKeyType="search" style={styles.field} />
      {!useIsLive() && <Hint>{strings.searchOffline}</Hint>}
      {query !== "" && <Results key={`${conv} ${query}`} conv={conv} query={query} onOpen={onOpen} />}
    </View>
  );
}

function Results({ conv, query, onOpen }: MessageSearchProps & { query: string }): ReactElement {
  const [chat, { strings }] = [useChat(), useUi()];
  const [found, setFound] = useState<readonly FoundMessage[]>([]);
  const [isIncomplete, setIncomplete] = useState(false);
  const load = useMemo(() => {
    let cursor: string | undefined;
    return async (): Promise<boolean> => {
      const { messages, next, incomplete } = await chat.search({ conv, q: query, cursor });
      // A result can be in a conversation that is not listed yet.
      await Promise.all([...new Set(messages.map((one) => one.conv))].map((id) => chat.conversation(id) ?? chat.loadConversation(id)));
      cursor = next ?? undefined;
      setFound((before) => [...before, ...messages]);
      if (incomplete) setIncomplete(true);
      return next !== null;
    };
  }, [chat, conv, query]);
  const pager = usePager(load);
  const { loadMore, error } = pager;
  const isEmpty = found.length === 0;
  useEffect(() => void (isEmpty && error === undefined && loadMore()), [isEmpty, error, loadMore]);
  return (
    <FlatList
      data={found}
      keyExtractor={({ conv, cseq }) => `${conv} ${cseq}`}
      renderItem={({ item }) => <Result message={item} onOpen={onOpen} />}
      keyboardShouldPersistTaps="handled"
      onEndReached={loadMore}
      ListEmptyComponent={pager.state === "done" ? <Hint>{strings.noResults}</Hint> : undefined}
      ListFooterComponent={
        <>
          <PagerStatus pager={pager} />
          {isIncomplete && <Hint>{strings.resultsIncomplete}</Hint>}
        </>
      }
    />
  );
}

function Result({ message, onOpen }: Pick<MessageSearchProps, "onOpen"> & { message: FoundMessage }): ReactElement {
  const [{ theme, strings }, voice, conversation] = [useUi(), useVoice(), useConversation(message.conv)];
  return (
    <Pressable role="button" onPress={() => onOpen(message)} style={({ pressed }) => [styles.result, pressed && { backgroundColor: theme.field }]}>
      <View style={styles.head}>
        <Label bold numberOfLines={1} style={styles.fill}>
          {titleOf(conversation, voice)}
        </Label>
        <Label scale={0.8} color={theme.muted}>
          {briefly(message.ts, strings)}
        </Label>
      </View>
      <Label scale={0.92} color={theme.muted} numberOfLines={2}>
        {signedLineOf(message, voice)}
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
