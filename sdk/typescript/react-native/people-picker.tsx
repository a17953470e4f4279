/** Finds users among those whom this device knows, or takes an exact ID. The server has no directory of users. */
import type { ReactElement } from "react";
import { FlatList, Pressable, StyleSheet, View } from "react-native";
import { useModels, usePeoplePicker, useRoster } from "../react/index.ts";
import type { Choice } from "../ui/people-picker.ts";
import { useNames, useUi } from "./context.ts";
import { Field, Icon, Label } from "./controls.tsx";
import { PersonRow } from "./person-row.tsx";

/** The server's limit, in bytes. */
const USER_LEN_MAX = 128;

export interface PeoplePickerProps {
  readonly onPick: (user: string) => void;
  /** They are shown above the field, and not offered again. */
  readonly chosen?: readonly string[];
  readonly onRemove?: (user: string) => void;
  /** The members of this group are not offered. */
  readonly group?: string | undefined;
}

export function PeoplePicker({ onPick, chosen = [], onRemove, group }: PeoplePickerProps): ReactElement {
  const [models, { theme, strings }, nameOf, [{ query, choices }, picker]] = [useModels(), useUi(), useNames(), usePeoplePicker(group)];
  const { members = [] } = useRoster(group ?? "", group !== undefined);
  const taken = new Set([models.chat.user, ...chosen, ...members.map(({ user }) => user)]);
  const offered: Choice[] = (query.trim() === "" ? models.knownPeople() : choices).filter(({ user }) => !taken.has(user));
  const pick = (user: string): void => {
    picker.setQuery("");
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
        <Field label={strings.findPeople} value={query} onChangeText={(text) => picker.setQuery(text)} maxLength={USER_LEN_MAX} autoCapitalize="none" autoCorrect={false} style={styles.field} />
      </View>
      <FlatList
        data={offered}
        keyExtractor={({ user }) => user}
        keyboardShouldPersistTaps="handled"
        renderItem={({ item }) => <PersonRow user={item.user} note={item.isUnknown && strings.unknownUser} onPress={() => pick(item.user)} />}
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
