/**
 * Reads a link preview from a message's `meta`: `{ "preview": { "url", "title"?, "description"? } }`.
 *
 * The backend has copied it from a page that a user chose, so it is untrusted. It has no image, whose request would tell that site who reads.
 */

export interface LinkPreview {
  /** Always `https:`. */
  readonly url: string;
  /** Show it, because the title can claim to be any site. */
  readonly host: string;
  readonly title: string;
  readonly description: string;
}

const TITLE_LEN_MAX = 200;
const DESCRIPTION_LEN_MAX = 400;
/** Without credentials, and with a host in ASCII: no other host can pass for it. React Native's `URL` cannot be trusted with that. */
const HTTPS_URL = /^https:\/\/([a-z\d-]+(?:\.[a-z\d-]+)*)(?::\d{1,5})?(?:[/?#][^\s\p{Cc}]*)?$/iu;

export function linkPreviewOf(meta: unknown): LinkPreview | undefined {
  const { url, title, description } = fields(fields(meta)["preview"]);
  if (typeof url !== "string") return undefined;
  const host = HTTPS_URL.exec(url)?.[1];
  // Case folding lets the pattern match two letters outside ASCII.
  if (host === undefined || /[^ -~]/.test(host)) return undefined;
  return { url, host: host.toLowerCase(), title: line(title, TITLE_LEN_MAX), description: line(description, DESCRIPTION_LEN_MAX) };
}

function fields(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

function line(value: unknown, max: number): string {
  const characters = [...(typeof value === "string" ? value : "").replace(/\p{Bidi_Control}/gu, "").replace(/[\s\p{Cc}]+/gu, " ").trim()];
  return characters.length > max ? `${characters.slice(0, max - 1).join("")}…` : characters.join("");
}
