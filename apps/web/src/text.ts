/** Shows the text of a message: links can be followed, everything else is plain text. */
import { cut, findMentions, pieces } from "chatcells/ui";
import { h } from "./dom.ts";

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
