/** How people and groups are shown: by name, a sign for each, and whether they are there. */
import type { ChatClient, ClientConversation, ClientMessage } from "chatcells";
import { initialsOf, otherOf, tintOf, topicOf, userOf } from "chatcells/ui";
import { h, icon, spoken } from "./dom.ts";
import { avatarUrl, displayName } from "./profiles.ts";
import { lastSeen } from "./time.ts";

export function nameOf(place: string, conversation: ClientConversation | undefined, user: string | undefined): string {
  const other = userOf(place) ?? conversation?.other;
  if (other === undefined) return conversation?.name ?? "Group";
  const topic = conversation && topicOf(conversation);
  return (other === user ? `${displayName(other)} (you)` : displayName(other)) + (topic ? ` · ${topic}` : "");
}

/** The name above a message. A system message never appears as a user's own words. */
export function senderName({ from, system }: ClientMessage, user: string | undefined): string {
  return system ? "System" : from === user ? "You" : displayName(from);
}

/** Avatars that failed to load are not requested again with every redraw. */
const broken = new Set<string>();

/** The profile's picture, if there is one. It is decoration, and removes itself if it fails to load. */
function picture(user: string): HTMLImageElement | undefined {
  const src = avatarUrl(user);
  if (src === undefined || broken.has(src)) return undefined;
  const onerror = (): void => {
    broken.add(src);
    image.remove();
  };
  const image = h("img", { class: "picture", alt: "", referrerpolicy: "no-referrer", loading: "lazy", onerror, src });
  return image;
}

/** The class that gives a user or a group the same colour on every device. */
export function tint(id: string): string {
  return `tint-${tintOf(id)}`;
}

/** The picture, over the first letters of up to two words; a group has a sign of its own. Decoration: the name stands beside it. */
export function avatar(place: string): HTMLSpanElement {
  const user = userOf(place);
  const attributes = { class: `avatar ${tint(user ?? place)}`, "aria-hidden": "true" };
  if (user === undefined) return h("span", attributes, icon("group"));
  return h("span", attributes, initialsOf(displayName(user)), picture(user));
}

/** A dot on the avatar of who is online. */
export function presenceDot(chat: ChatClient, place: string): HTMLSpanElement | undefined {
  const user = otherOf(chat, place);
  if (user === undefined || user === chat.user || !chat.presence(user)?.online) return undefined;
  return h("span", { class: "online", title: "Online" }, spoken("online"));
}

/** What stands below a conversation's name: who is typing, else whether the other one is there, or how many there are. */
export function describe(chat: ChatClient, place: string): string {
  const typing = describeTyping(chat, place);
  if (typing !== undefined) return typing;
  const user = otherOf(chat, place);
  const conversation = chat.conversation(place);
  if (conversation?.blocked) return "You have blocked them";
  if (user === undefined) {
    const members = conversation?.members;
    return members === undefined ? "" : members === 1 ? "Only you" : `${members} members`;
  }
  if (user === chat.user) return "Notes to yourself";
  const presence = chat.presence(user);
  if (presence?.online) return "online";
  return presence?.seen === undefined ? "" : lastSeen(presence.seen, Date.now());
}

export function describeTyping(chat: ChatClient, place: string): string | undefined {
  const users = chat.whoTypes(place);
  if (users.length === 0) return undefined;
  if (otherOf(chat, place) !== undefined) return "typing…";
  if (users.length > 2) return `${users.length} people are typing…`;
  return `${users.map(displayName).join(" and ")} ${users.length === 1 ? "is" : "are"} typing…`;
}
