/** How people and groups are shown: a sign for each, whether they are online, and who is typing. */
import { type ReactElement, useState } from "react";
import { useChat, useModels, usePresence, useTyping } from "../react/index.ts";
import { type Choice, directWith, initialsOf, otherOf, tintOf, userOf } from "../ui/index.ts";
import { useReading, useUi } from "./context.ts";
import { Icon, Spoken } from "./controls.tsx";

/** The picture, over the first letters of up to two words; a group has a sign of its own. It is decoration: the name stands beside it. */
export function Avatar({ place }: { place: string }): ReactElement {
  const [{ nameOf }, { trustsAvatar = isOwnOrigin }, { names }, [broken, setBroken]] = [useReading(), useUi(), useModels(), useState<string>()];
  const user = userOf(place);
  const src = user && names.profiles.lookUp(user)?.avatar;
  return (
    <span className={`avatar tint-${tintOf(user ?? place)}`} aria-hidden="true">
      {user === undefined ? <Icon name="group" /> : initialsOf(nameOf(user))}
      {src && src !== broken && trustsAvatar(src) && <img className="picture" alt="" referrerPolicy="no-referrer" loading="lazy" src={src} onError={() => setBroken(src)} />}
    </span>
  );
}

/** A conversation's avatar, with a dot while its other user is online. */
export function Face({ place }: { place: string }): ReactElement {
  const [chat, { t }] = [useChat(), useUi()];
  const other = otherOf(chat, place);
  const presence = usePresence(other === chat.user ? undefined : other);
  return (
    <span className="face">
      <Avatar place={other === undefined ? place : directWith(other)} />
      {presence?.online && (
        <span className="online" title={t("online")}>
          <Spoken>{t("online")}</Spoken>
        </span>
      )}
    </span>
  );
}

/** Two people can have the same name, so the ID stands below it. */
export function PersonLine({ person: { user, name, isUnknown }, label = name }: { person: Choice; label?: string }): ReactElement {
  const { t } = useUi();
  const hint = isUnknown ? t("Unknown user ID") : name !== user && user;
  return (
    <>
      <Avatar place={directWith(user)} />
      <span className="title">
        <b dir="auto">{label}</b>
        {hint && <span className="hint" dir="auto">{hint}</span>}
      </span>
    </>
  );
}

export function useTypingText(place: string): string | undefined {
  const [chat, { t, nameOf }, { users }] = [useChat(), useReading(), useTyping(place)];
  const [one, other] = users.map(nameOf);
  if (one === undefined) return undefined;
  if (otherOf(chat, place) !== undefined) return t("typing…");
  if (users.length > 2) return t("{count} people are typing…", { count: users.length });
  return other === undefined ? t("{name} is typing…", { name: one }) : t("{one} and {other} are typing…", { one, other });
}

function isOwnOrigin(url: string): boolean {
  return url.toLowerCase().startsWith(`${globalThis.location?.origin}/`);
}
