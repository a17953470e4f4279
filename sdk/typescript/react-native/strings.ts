/** Every text of the components, in English. An app translates them by passing its own to `ChatUi`. */
import type { Body, Connection, GroupNotice, Member, MessageState, PendingChange, ReportReason } from "../client/types.ts";
import { type Attachment, fileSize, summarize } from "../ui/body.ts";
import { actionOf } from "../ui/change-effects.ts";
import type { DraftFile } from "../ui/draft-files.ts";
import { causeOf, describeFailure, describeFileFailure, describeUnsent } from "../ui/failure.ts";
import { describeNotices, listUsers } from "../ui/group-notices.ts";
import { duration } from "../ui/time.ts";
import { type Translate, translator } from "../ui/translate.ts";
import type { FailedChange } from "../ui/waiting-changes.ts";

type NameOf = (user: string) => string;

/** The texts that `chatcells/ui` words. `translate` translates all of them at once. */
export function sharedTexts(t: Translate) {
  return {
    translate: t,
    failure: (error: unknown): string => causeOf(error, t) || t("That did not work."),
    summary: (body: Body): string => summarize(body, t),
    notices: (notices: readonly GroupNotice[], user: string | undefined, nameOf: NameOf): string => describeNotices(notices, user, nameOf, t),
    unsent: (error: string | undefined, files: readonly Attachment[]): string => describeUnsent(error, files, t),
    fileFailed: (file: DraftFile): string => describeFileFailure(file, t),
    changeWaiting: (change: PendingChange, nameOf: NameOf): string => t("Waiting to {action}", { action: actionOf(change, nameOf, t) }),
    changeFailed: (change: FailedChange, nameOf: NameOf): string => describeFailure(actionOf(change, nameOf, t), change.error, t),
    leftOut: (names: readonly string[]): string => t("{names} could not be added.", { names: listUsers(names, (name) => name, t) }),
    slowMode: (ms: number): string => t("Slow mode: one message every {duration}.", { duration: duration(ms, t) }),
  };
}

export const english = {
  ...sharedTexts(translator({ "The chat is disconnected. Reload the page.": "The chat is disconnected. Restart the app." })),
  /** For dates and times. The default is the device's. */
  locale: undefined as string | undefined,
  today: "Today",
  yesterday: "Yesterday",
  you: "You",
  system: "System",
  group: "Group",
  /** A direct conversation with a key. */
  titleWithTopic: (name: string, topic: string): string => `${name} · ${topic}`,
  cancel: "Cancel",
  close: "Close",
  tryAgain: "Try again",
  loading: "Loading",
  offline: "Offline. Messages are sent when you are back.",
  stopped: (cause: string): string => `Disconnected: ${cause}`,
  stopCauses: {
    replaced: "This chat is open somewhere else.",
    token: "Your sign-in has ended.",
    closed: "The chat was closed.",
    protocol: "The server has refused the connection.",
    store: "This device cannot save your messages. Its storage may be full.",
  } as Record<Extract<Connection, { state: "stopped" }>["why"], string>,
  waiting: "Waiting",
  takeBack: "Take back",
  tooLate: "It is too late to take it back.",
  dismiss: "Dismiss",

  filters: { all: "All", unread: "Unread", groups: "Groups", archived: "Archived" },
  noConversations: "No chats here yet.",
  unreadCount: (count: number): string => `${count} unread`,
  markedUnread: "Marked unread",
  mentioned: "Mentions you",
  muted: "Muted",
  online: "online",
  lastSeen: (day: string, time: string): string => `last seen: ${day}, ${time}`,
  memberCount: (count: number): string => (count === 1 ? "Only you" : `${count} members`),
  typing: (names: readonly string[]): string => (names.length > 2 ? `${names.length} people are typing…` : `${names.join(" and ")} ${names.length > 1 ? "are" : "is"} typing…`),
  muteHours: (hours: number): string => `Mute for ${hours} hours`,
  muteAlways: "Mute until I turn it on",
  unmute: "Unmute",
  archive: "Archive",
  unarchive: "Unarchive",
  markRead: "Mark as read",
  markUnread: "Mark as unread",

  messages: "Messages",
  noMessages: "No messages yet.",
  newMessages: "New messages",
  latest: "Go to the latest message",
  firstUnread: "Go to the first unread message",
  messageUnavailable: "The message is not available.",
  states: { sending: "Sending", sent: "Sent", delivered: "Delivered", read: "Read", failed: "Not sent" } as Record<MessageState, string>,
  uploading: (percent: number): string => `Uploading: ${percent}%`,
  deleted: "This message was deleted",
  lost: "This message was lost on the server",
  approximately: (time: string): string => `about ${time}`,
  edited: "edited",
  streaming: "Still being written",
  disappears: "Disappears",
  earlierMessage: "An earlier message",
  replyCount: (count: number): string => (count === 1 ? "1 reply" : `${count} replies`),
  reaction: (key: string, count: number): string => `${key} ${count}`,
  reactWith: (key: string): string => `React with ${key}`,
  messageActions: "Message actions",
  reply: "Reply",
  openThread: "Open thread",
  copy: "Copy text",
  edit: "Edit",
  delete: "Delete",
  deleteForMe: "Delete for me",
  deleteForAll: "Delete for everyone",
  report: "Report",
  reportReasons: { spam: "Spam", abuse: "Abuse", other: "Something else" } as Record<ReportReason, string>,
  reportComment: "Comment (optional)",
  reported: "The message was reported.",
  retry: "Send again",
  discard: "Discard",
  cancelSending: "Cancel sending",
  photo: (name: string): string => `Photo ${name}`,
  photoUnavailable: "The photo is not available.",
  fileSize: (bytes: number): string => fileSize(bytes),
  fileNotSent: "The file has not been sent yet.",

  message: "Message",
  send: "Send",
  save: "Save",
  attach: "Attach",
  removeFile: (name: string): string => `Remove ${name}`,
  replyingTo: (name: string): string => `Replying to ${name}`,
  editing: "Editing",
  subjectLost: { reply: "The message that you were answering is gone.", edit: "The message that you were editing is gone." },
  preparing: "Preparing",
  mention: (name: string): string => `Mention ${name}`,
  frozen: "This chat is frozen. Nobody can write in it.",
  silenced: "You are silenced in this chat, and cannot write in it.",
  adminsOnly: "Only admins can send messages here.",
  slowModeWait: "Slow mode is on. Your message is sent automatically.",
  blocked: "You have blocked this user.",
  unblock: "Unblock",

  join: "Join",
  viewing: (name: string): string => `You are viewing ${name}. Join to write.`,
  roomForMembers: "Join this room to see its messages.",
  roomUnavailable: "This chat is not available.",

  search: "Search messages",
  searchOffline: "Search needs a connection.",
  noResults: "No messages match.",
  resultsIncomplete: "Some older messages could not be searched, so results may be missing.",
  repliesIncomplete: "Some older replies may be missing.",

  roles: { owner: "Owner", admin: "Admin", member: "" } as Record<Member["role"], string>,
  membersHidden: "Only admins can see who is in this group.",
  writeTo: (name: string): string => `Message ${name}`,
  makeAdmin: "Make admin",
  dismissAdmin: "Dismiss as admin",
  removeMember: "Remove from the group",
  findPeople: "Name or user ID",
  unknownUser: "Use this exact user ID",
  unselect: (name: string): string => `Remove ${name}`,
};

export type Strings = typeof english;
