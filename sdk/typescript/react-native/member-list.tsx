/** The members of a group. Each has a menu with what the user's role allows. */
import type { ReactElement } from "react";
import { FlatList } from "react-native";
import type { Member } from "../client/types.ts";
import { useChat, useConversation, usePresence, useRoster } from "../react/index.ts";
import { may, outranks } from "../ui/permissions.ts";
import { directWith } from "../ui/place.ts";
import { QUEUED } from "../ui/waiting-changes.ts";
import { useNames, useUi } from "./context.ts";
import { Hint } from "./controls.tsx";
import { PersonRow } from "./person-row.tsx";

const ORDER: readonly Member["role"][] = ["owner", "admin", "member"];
/** In screens. Each mounted row watches a user's presence, and a client watches at most 200. */
const WINDOW_SIZE = 5;

export interface MemberListProps {
  readonly conv: string;
  /** Receives `user:NAME` when the user wants to write to a member. */
  readonly onOpen?: (conv: string) => void;
  /** Scrolls with the list. */
  readonly header?: ReactElement;
}

export function MemberList({ conv, onOpen, header }: MemberListProps): ReactElement {
  const [chat, { strings }, { members }] = [useChat(), useUi(), useRoster(conv)];
  const isAllowed = useConversation(conv) !== undefined && may(chat, conv, "listMembers");
  // Offline, they are the stored ones, without roles.
  const known = members ?? (isAllowed ? (chat.knownMembers(conv) ?? []) : []).map((user): Member => ({ user, role: "member" }));
  const sorted = ORDER.flatMap((role) => known.filter((member) => member.role === role));
  return (
    <FlatList
      data={sorted}
      keyExtractor={({ user }) => user}
      renderItem={({ item }) => <Row conv={conv} member={item} onOpen={onOpen} />}
      windowSize={WINDOW_SIZE}
      keyboardShouldPersistTaps="handled"
      ListHeaderComponent={header}
      ListEmptyComponent={isAllowed ? undefined : <Hint>{strings.membersHidden}</Hint>}
    />
  );
}

function Row({ conv, member, onOpen }: Pick<MemberListProps, "conv" | "onOpen"> & { member: Member }): ReactElement {
  const { user, role } = member;
  const [chat, { strings, showSheet }, nameOf, presence] = [useChat(), useUi(), useNames(), usePresence(user)];
  const openMenu = (): void => {
    const isOwner = chat.role(conv) === "owner";
    const actions = [
      onOpen && { label: strings.writeTo(nameOf(user)), run: () => onOpen(directWith(user)) },
      isOwner && role === "member" && { label: strings.makeAdmin, run: () => chat.changeRole(conv, user, "admin", QUEUED) },
      isOwner && role === "admin" && { label: strings.dismissAdmin, run: () => chat.changeRole(conv, user, "member", QUEUED) },
      outranks(chat, conv, member) && { label: strings.removeMember, isDestructive: true, run: () => chat.removeMembers(conv, [user], QUEUED) },
    ];
    showSheet({ title: nameOf(user), actions });
  };
  return <PersonRow user={user} note={strings.roles[role]} isOnline={presence?.online} onPress={openMenu} />;
}
