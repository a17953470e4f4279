/**
 * What a user interface reads from a message body, and how it writes one. A body comes from another user, so every field is checked.
 *
 * A plain message is a string. One with mentions or files is `{ text?, mentions?, files? }`.
 */
import { bodyFiles, bodyText } from "../client/bodies.ts";
import type { Body } from "../client/types.ts";
import { english, type Translate } from "./translate.ts";

/** An entry of a body's `files`. Other applications may give only `id` and `name`. */
export interface Attachment {
  readonly id: string;
  readonly name: string;
  readonly size?: number | undefined;
  readonly type?: string | undefined;
  /** Of an image, in pixels. They reserve its place before it is loaded. */
  readonly width?: number | undefined;
  readonly height?: number | undefined;
  /** The ID of a smaller copy, which is attached to the same message. */
  readonly thumb?: string | undefined;
}

/** The images that the server serves inline. SVG is not among them, because it can contain scripts. */
const IMAGE_TYPE = /^image\/(png|jpeg|gif|webp|avif)$/;
const IMAGE_NAME = /\.(png|jpe?g|gif|webp|avif)$/i;
/** As many characters as the server allows bytes. */
const NAME_LEN_MAX = 255;
/** Together they fit a menu on a phone. */
const NAME_START_LEN = 16;
const NAME_END_LEN = 8;

export function isImageType(type: string): boolean {
  return IMAGE_TYPE.test(type);
}

export function isImage({ type, name }: Attachment): boolean {
  return type === undefined ? IMAGE_NAME.test(name) : isImageType(type);
}

export type MediaKind = "video" | "audio";

/** The name of a recording, before its extension. */
export const VOICE_NAME = "Voice message";

const MEDIA_NAMES: Readonly<Record<MediaKind, RegExp>> = { video: /\.(mp4|m4v|mov|webm|ogv)$/i, audio: /\.(mp3|m4a|aac|wav|flac|ogg|oga|opus|weba)$/i };

/** Which player a file gets. The name comes first, because a container's signature does not show whether it has pictures. */
export function mediaKind({ name, type = "" }: Pick<Attachment, "name" | "type">): MediaKind | undefined {
  if (isImageType(type)) return undefined;
  const kinds = ["video", "audio"] as const;
  return kinds.find((kind) => MEDIA_NAMES[kind].test(name)) ?? kinds.find((kind) => type.startsWith(`${kind}/`));
}

export function isVoice(file: Attachment): boolean {
  return file.name.startsWith(`${VOICE_NAME}.`) && mediaKind(file) === "audio";
}

/** Splits off the end of a name, which stays visible when the rest is shortened: it has the extension, and often a version. */
export function splitName(name: string): [start: string, end: string] {
  const characters = [...name];
  return [characters.slice(0, -NAME_END_LEN).join(""), characters.slice(-NAME_END_LEN).join("")];
}

/** For a label, which the style sheet cannot shorten in the middle. */
export function shortName(name: string): string {
  const [start, end] = splitName(name);
  return [...start].length > NAME_START_LEN ? `${[...start].slice(0, NAME_START_LEN - 1).join("")}…${end}` : name;
}

/** Without the invisible characters that reverse text, with which `exe.txt` can be made of `txt.exe`. */
export function fileName(name: string): string {
  const visible = name.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "") || "file";
  // The middle gives way, so that the extension stays.
  return visible.length > NAME_LEN_MAX ? `${visible.slice(0, NAME_LEN_MAX - NAME_END_LEN - 1)}…${visible.slice(-NAME_END_LEN)}` : visible;
}

export function attachmentsOf(body: Body): Attachment[] {
  const text = (value: unknown): string | undefined => (typeof value === "string" ? value : undefined);
  const amount = (value: unknown): number | undefined => (Number.isSafeInteger(value) && Number(value) > 0 ? Number(value) : undefined);
  return bodyFiles(body).map((file) => ({
    id: file.id,
    name: fileName(file.name),
    size: amount(file["size"]),
    type: text(file["type"]),
    width: amount(file["width"]),
    height: amount(file["height"]),
    thumb: text(file["thumb"]),
  }));
}

/** Whether the body has a text or files. Any other body is shown as JSON, and cannot be edited. */
export function isReadable(body: Body): boolean {
  return bodyText(body) !== undefined || bodyFiles(body).length > 0;
}

export function textOf(body: Body): string {
  return isReadable(body) ? (bodyText(body) ?? "") : (JSON.stringify(body) ?? "");
}

/** One line for previews, quotes and notifications, which show no files. */
export function summaryOf(body: Body): string {
  return summarize(body, english);
}

/** {@link summaryOf} in another language. */
export function summarize(body: Body, t: Translate): string {
  const [text, files] = [textOf(body), attachmentsOf(body)];
  const [first] = files;
  if (first === undefined) return text;
  if (files.every(isImage)) return `📷 ${text || (files.length === 1 ? t("Photo") : t("{count} photos", { count: files.length }))}`;
  if (files.length === 1 && isVoice(first)) return `🎤 ${text || t("Voice message")}`;
  if (files.length === 1 && mediaKind(first) === "video") return `🎬 ${text || t("Video")}`;
  return `📎 ${text || (files.length === 1 ? first.name : t("{count} files", { count: files.length }))}`;
}

/** `others` are the remaining fields: the files, or those of the body that is being edited. */
export function makeBody(text: string, mentions: readonly string[], others: Body = {}): Body {
  const fields = typeof others === "object" ? others : {};
  const body = { ...fields, text: text || undefined, mentions: mentions.length > 0 ? mentions : undefined };
  const entries = Object.entries(body).filter(([, value]) => value !== undefined);
  return entries.every(([key]) => key === "text") ? text : Object.fromEntries(entries);
}

/** `2.4 MB`, in units of 1,024, in which the server's limits are round. */
export function fileSize(bytes: number): string {
  const units = ["bytes", "KB", "MB", "GB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${amount.toFixed(power > 0 && amount < 10 ? 1 : 0)} ${units[power]}`;
}
