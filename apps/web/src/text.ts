/** Shows the text of a message: links can be followed, everything else is plain text. */
import { h } from "./dom.ts";
import { cut, findMentions } from "./highlight.ts";

type Piece = { readonly text: string; readonly href?: string };

/** Cuts out the addresses of web pages; no other scheme ever becomes a link. */
export function pieces(text: string): Piece[] {
  const found: Piece[] = [];
  let end = 0;
  for (const match of text.matchAll(/\bhttps?:\/\/[^\s<>"]+/gi)) {
    const address = withoutPunctuation(match[0]);
    if (!URL.canParse(address)) continue;
    if (match.index > end) found.push({ text: text.slice(end, match.index) });
    found.push({ text: address, href: address });
    end = match.index + address.length;
  }
  if (end < text.length) found.push({ text: text.slice(end) });
  return found;
}

/** The full stop after an address belongs to the sentence, and so does a bracket that was opened before it. */
function withoutPunctuation(address: string): string {
  let end = address.length;
  while (".,:;!?'*_".includes(address[end - 1]!)) end--;
  // Counted once: an address may be thousands of brackets.
  for (let surplus = address.split(")").length - address.split("(").length; surplus > 0 && address[end - 1] === ")"; surplus--) end--;
  return address.slice(0, end);
}

/** `mentioned` are the names that stand out after an `@`. */
export function showText(text: string, mentioned: readonly string[]): (Node | string)[] {
  const mention = (name: string): Node => h("span", { class: "mention" }, name);
  return pieces(text).flatMap(({ text, href }) =>
    href ? [h("a", { href, target: "_blank", rel: "noopener noreferrer" }, text)] : cut<Node | string>(text, findMentions(text, mentioned), mention, (plain) => [plain]),
  );
}

/** One to three emoji and nothing else are shown large. */
export function isEmojiOnly(text: string): boolean {
  return text.length <= 40 && /^(\p{Extended_Pictographic}(\uFE0F|\p{Emoji_Modifier}|\u200D\p{Extended_Pictographic})*\s*){1,3}$/u.test(text);
}
