/** The words of lines such as "Anna added Ben". */
import type { GroupNotice } from "../client/types.ts";
import { defined } from "./defined.ts";
import { duration } from "./time.ts";

const NAMED_MAX = 3;
const ROLES: Readonly<Record<string, string>> = { owner: "the owner", admin: "an admin" };

/** `notices` differ only in the user that they concern. */
export function describeNotices(notices: readonly GroupNotice[], own: string | undefined, displayName: (user: string) => string): string {
  const first = defined(notices[0]);
  const subject = (user: string | undefined): string => (user === undefined ? "Somebody" : user === own ? "You" : displayName(user));
  const actor = subject(first.by);
  if (first.kind === "renamed") return first.by === undefined ? `The group was renamed to “${first.name}”` : `${actor} renamed the group to “${first.name}”`;
  if (first.kind === "timer") return first.ms === 0 ? `${actor} turned off disappearing messages` : `${actor} set new messages to disappear after ${duration(first.ms)}`;
  const users = notices.flatMap((notice) => (notice.kind === "member" ? [notice.user] : []));
  const named = users.length > NAMED_MAX + 1 ? users.slice(0, NAMED_MAX) : users;
  const rest = users.length > named.length ? [`${users.length - named.length} others`] : [];
  const whom = listed([...named.map((user) => (user === own ? "you" : displayName(user))), ...rest]);
  // In a group without an owner, the backend's changes name the affected user.
  const isAlone = first.by === undefined || first.by === first.user;
  const who = subject(first.user);
  const role = ROLES[first.role ?? ""] ?? "an ordinary member";
  if (first.op === "add") return isAlone ? `${who} joined` : `${actor} added ${whom}`;
  if (first.op === "remove") return isAlone ? `${who} left` : `${actor} removed ${whom}`;
  if (first.op === "role") return isAlone ? `${who} became ${role}` : `${actor} made ${whom} ${role}`;
  return `${who} left`;
}

/** `a, b and c`. React Native has no `Intl.ListFormat`. */
function listed(names: readonly string[]): string {
  return [names.slice(0, -1).join(", "), ...names.slice(-1)].filter(Boolean).join(" and ");
}
