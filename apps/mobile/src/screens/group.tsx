/** A group's members, and what its admins can change. */
import { useChat, useShownConversation } from "chatcells/react";
import { Button, Field, MemberList, QUEUED, useUi, WaitingChanges } from "chatcells/react-native";
import { may } from "chatcells/ui";
import { type ReactElement, useState } from "react";
import { View } from "react-native";
import type { Navigation } from "../routes";
import { GROUP_NAME_LEN_MAX } from "./people";
import { Screen } from "./screen";

export function GroupScreen({ conv, navigation }: { conv: string; navigation: Navigation }): ReactElement {
  const [chat, { showSheet, attempt }, conversation] = [useChat(), useUi(), useShownConversation(conv)];
  const [typed, setTyped] = useState<string>();
  const name = typed?.trim();
  const leave = { label: "Leave", isDestructive: true, run: () => chat.leave(conv, QUEUED).then(navigation.home) };
  const header = (
    <View style={{ gap: 8, padding: 16 }}>
      {may(chat, conv, "rename") && <Field label="Group name" maxLength={GROUP_NAME_LEN_MAX} value={typed ?? conversation?.name ?? ""} onChangeText={setTyped} />}
      {!!name && name !== conversation?.name && <Button label="Rename" onPress={() => attempt(chat.rename(conv, name, QUEUED))} />}
      {may(chat, conv, "addMembers") && <Button kind="plain" label="Add members" onPress={() => navigation.push({ screen: "add-members", conv })} />}
      {may(chat, conv, "leave") && <Button kind="danger" label="Leave the group" onPress={() => showSheet({ title: "You will stop receiving its messages.", actions: [leave] })} />}
    </View>
  );
  return (
    <Screen title={conversation?.name ?? "Group"} onBack={navigation.back}>
      <MemberList conv={conv} header={header} onOpen={navigation.open} />
      <WaitingChanges conv={conv} />
    </Screen>
  );
}
