/** Finds users among those whom this device knows, or takes an exact ID. The server has no directory of users. */
import { type ReactElement, useMemo, useState } from "react";
import { FlatList, Pressable, StyleSheet, View } from "react-native";
import { useChat } from "../react/index.ts";
import { bestFirst, isUserId } from "../ui/people-match.ts";
import { useNames, useUi } from "./context.ts";
import { Field, Icon, Label } from "./controls.tsx";
import { localOf } from "./local.ts";
import { PersonRow } from "./person-row.tsx";

/** The server's limit, in bytes. */
const USER_LEN_MAX = 128;

export interface PeoplePickerProps {
  readonly onPick: (user: string) => void;
  /** They are shown above the field, and not offered again. */
  readonly chosen?: readonly string[];
  readonly onRemove?: (user: string) => void;
}

export function PeoplePicker({ onPick, chosen = [], onRemove }: PeoplePickerProps): ReactElement {
  const [chat, { theme, strings }, nameOf] = [useChat(), useUi(), useNames()];
  const [text, setText] = useState("");
  const known = useMemo(() => {
    const contacts = chat.conversations().flatMap(({ id, with: other, last }) => other ?? [...(chat.knownMembers(id) ?? []), ...(last && !last.system ? [last.from] : [])]);
    return [...new Set([...contacts, ...localOf(chat).profiles.namedUsers()])].filter((user) => user !== chat.user).map((user) => ({ user, name: nameOf(user) }));
  }, [chat, nameOf]);
  const query = text.trim();
  const matches = (query === "" ? known : bestFirst(query, known)).map(({ user }) => user);
  // The server accepts any ID, so a typing mistake would reach a stranger: this one comes last, and says what it is.
  const isUnknown = isUserId(query) && !matches.includes(query);
  const offered = [...matches, ...(isUnknown ? [query] : [])].filter((user) => !chosen.includes(user));
  const pick = (user: string): void => {
    setText("");
    onPick(user);
  };
  return (
    <View style={styles.fill}>
      <View style={styles.top}>
        {chosen.map((user) => (
          <Pressable key={user} role="button" aria-label={strings.unselect(nameOf(user))} onPress={() => onRemove?.(user)} style={[styles.chip, { backgroundColor: theme.ownBubble }]}>
            <Label scale={0.9} numberOfLines={1}>
              {nameOf(user)}
            </Label>
            <Icon name="close" color={theme.muted} size={16} />
          </Pressable>
        ))}
        <Field label={strings.findPeople} value={text} onChangeText={setText} maxLength={USER_LEN_MAX} autoCapitalize="none" autoCorrect={false} style={styles.field} />
      </View>
      <FlatList
        data={offered}
        keyExtractor={(user) => user}
        keyboardShouldPersistTaps="handled"
        renderItem={({ item }) => <PersonRow user={item} note={isUnknown && item === query ? strings.unknownUser : undefined} onPress={() => pick(item)} />}
      />
    </View>
  );
}

const styles = StyleSheet.create({
  fill: { flex: 1 },
  top: { flexDirection: "row", flexWrap: "wrap", gap: 8, paddingHorizontal: 16, paddingVertical: 8 },
  chip: { flexDirection: "row", alignItems: "center", gap: 4, maxWidth: 220, minHeight: 36, paddingHorizontal: 12, borderRadius: 18 },
  field: { width: "100%" },
});
