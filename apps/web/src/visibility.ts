/** Who sees when this user is online. */
import type { Audience, ChatClient } from "chatcells";
import { type Item, openMenu } from "./menu.ts";
import { attempt } from "./notice.ts";

const LABEL = "Who sees when I am online";
const AUDIENCES: Record<Audience, string> = { everybody: "Everybody", contacts: "People I chat with", nobody: "Nobody" };

export function visibilityItem(chat: ChatClient, opener: HTMLElement): Item {
  const item = ([audience, label]: [string, string]): Item => ({
    label,
    checked: audience === chat.visibleTo,
    choose: () => void attempt("change who sees you online", chat.showPresence(audience as Audience)),
  });
  return { label: LABEL, choose: () => openMenu(LABEL, opener, Object.entries(AUDIENCES).map(item)) };
}
