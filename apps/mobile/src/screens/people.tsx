/** The screens that choose people: for a direct chat, a new group, or more members. */
import { useChat, useModels } from "chatcells/react";
import { Button, ConnectionBar, Field, PeoplePicker, QUEUED, useUi } from "chatcells/react-native";
import { directWith } from "chatcells/ui";
import { type ReactElement, type ReactNode, useState } from "react";
import type { Navigation } from "../routes";
import { Screen } from "./screen";

/** The server's limit. */
export const GROUP_NAME_LEN_MAX = 128;

export function NewChatScreen({ navigation }: { navigation: Navigation }): ReactElement {
  return (
    <Screen title="New chat" onBack={navigation.back} actions={<Button kind="plain" label="New group" onPress={() => navigation.push({ screen: "new-group" })} />}>
      <PeoplePicker onPick={(user) => navigation.open(directWith(user))} />
    </Screen>
  );
}

export function NewGroupScreen({ navigation }: { navigation: Navigation }): ReactElement {
  const { changes } = useModels();
  const [name, setName] = useState("");
  // The server chooses the group's ID. Until it has, the list shows the group as waiting.
  const create = (users: readonly string[]): Promise<void> => changes.createGroup(name.trim(), users).then((conv) => (conv === undefined ? navigation.home() : navigation.open(conv)));
  return (
    <ChoosePeople title="New group" action="Create" isReady={name.trim() !== ""} onBack={navigation.back} run={create}>
      <ConnectionBar />
      <Field label="Group name" maxLength={GROUP_NAME_LEN_MAX} value={name} onChangeText={setName} style={{ marginHorizontal: 16, marginTop: 12 }} />
    </ChoosePeople>
  );
}

export function AddMembersScreen({ conv, navigation }: { conv: string; navigation: Navigation }): ReactElement {
  const chat = useChat();
  return <ChoosePeople title="Add members" action="Add" group={conv} isReady onBack={navigation.back} run={(users) => chat.addMembers(conv, users, QUEUED).then(navigation.back)} />;
}

interface ChooseProps {
  readonly title: string;
  readonly action: string;
  readonly group?: string;
  readonly isReady: boolean;
  readonly run: (users: readonly string[]) => Promise<void>;
  readonly onBack: () => void;
  readonly children?: ReactNode;
}

function ChoosePeople({ title, action, group, isReady, run, onBack, children }: ChooseProps): ReactElement {
  const { attempt } = useUi();
  const [users, setUsers] = useState<readonly string[]>([]);
  const [isBusy, setBusy] = useState(false);
  const submit = (): void => {
    setBusy(true);
    attempt(run(users).finally(() => setBusy(false)));
  };
  return (
    <Screen title={title} onBack={onBack} actions={<Button kind="plain" label={action} disabled={!isReady || isBusy || users.length === 0} onPress={submit} />}>
      {children}
      <PeoplePicker group={group} chosen={users} onPick={(user) => setUsers([...users, user])} onRemove={(user) => setUsers(users.filter((one) => one !== user))} />
    </Screen>
  );
}
