/** The words of lines such as "Anna added Ben". */
import type { GroupNotice } from "../client/types.ts";
import { defined } from "./defined.ts";
import { duration } from "./time.ts";
import { english, type Translate } from "./translate.ts";

const NAMED_MAX = 3;

/** `notices` differ only in the user that they concern. */
export function describeNotices(notices: readonly GroupNotice[], own: string | undefined, displayName: (user: string) => string, t: Translate = english): string {
  const first = defined(notices[0]);
  const subject = (user: string | undefined): string => (user === undefined ? t("Somebody") : user === own ? t("You") : displayName(user));
  const actor = subject(first.by);
  if (first.kind === "renamed") {
    const { name } = first;
    return first.by === undefined ? t("The group was renamed to “{name}”", { name }) : t("{actor} renamed the group to “{name}”", { actor, name });
  }
  if (first.kind === "timer") {
    if (first.ms === 0) return t("{actor} turned off disappearing messages", { actor });
    return t("{actor} set new messages to disappear after {duration}", { actor, duration: duration(first.ms, t) });
  }
  const whom = listUsers(notices.flatMap((notice) => (notice.kind === "member" ? [notice.user] : [])), (user) => (user === own ? t("you") : displayName(user)), t);
  // In a group without an owner, the backend's changes name the affected user.
  const isAlone = first.by === undefined || first.by === first.user;
  const who = subject(first.user);
  const role = first.role === "owner" ? t("the owner") : first.role === "admin" ? t("an admin") : t("an ordinary member");
  if (first.op === "add") return isAlone ? t("{who} joined", { who }) : t("{actor} added {whom}", { actor, whom });
  if (first.op === "role") return isAlone ? t("{who} became {role}", { who, role }) : t("{actor} made {whom} {role}", { actor, whom, role });
  return first.op === "remove" && !isAlone ? t("{actor} removed {whom}", { actor, whom }) : t("{who} left", { who });
}

/** `a, b and c`, or `a, b, c and 7 others`. React Native has no `Intl.ListFormat`. */
export function listUsers(users: readonly string[], nameOf: (user: string) => string, t: Translate = english): string {
  const names = users.length > NAMED_MAX + 1 ? [...users.slice(0, NAMED_MAX).map(nameOf), t("{count} others", { count: users.length - NAMED_MAX })] : users.map(nameOf);
  const last = names.pop() ?? "";
  return names.length > 0 ? t("{names} and {last}", { names: names.join(", "), last }) : last;
}
