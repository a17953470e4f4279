/** A message's text, plain or as Markdown. Both become React elements, so nothing that a sender writes can become markup. */
import { fromMarkdown } from "mdast-util-from-markdown";
import { gfmTableFromMarkdown } from "mdast-util-gfm-table";
import { gfmTable } from "micromark-extension-gfm-table";
import { createElement, Fragment, type ReactElement, type ReactNode } from "react";
import { cut, findMentions, pieces, type Span } from "../ui/index.ts";

type Node = ReturnType<typeof fromMarkdown>["children"][number];

const TAGS = { blockquote: "blockquote", emphasis: "em", listItem: "li", paragraph: "p", strong: "strong" } as const;

/** Web addresses become links. `mentioned` are the names that stand out after an `@`. */
export function plainText(text: string, mentioned: readonly string[]): ReactElement {
  return all(pieces(text).map(({ text, href }) => (href ? link(href, text) : marked(text, findMentions(text, mentioned), (name) => <span className="mention">{name}</span>))));
}

export function marked(text: string, spans: readonly Span[], mark: (text: string) => ReactNode): ReactNode {
  return spans.length === 0 ? text : all(cut<ReactNode>(text, spans, mark, (plain) => [plain]));
}

/** One to three emoji and nothing else are shown large. */
export function isEmojiOnly(text: string): boolean {
  return text.length <= 40 && /^(\p{Extended_Pictographic}(\uFE0F|\p{Emoji_Modifier}|\u200D\p{Extended_Pictographic})*\s*){1,3}$/u.test(text);
}

/** Raw HTML stays text. An image becomes a link, because loading it would tell its host who reads. */
export function markdown(text: string): ReactNode {
  try {
    return render(fromMarkdown(text, { extensions: [gfmTable()], mdastExtensions: [gfmTableFromMarkdown()] }).children);
  } catch (error) {
    // Thousands of nested quotes exhaust the stack.
    console.warn("chatcells: failed to format Markdown:", error);
    return text;
  }
}

function render(nodes: readonly Node[], isInLink = false): ReactElement {
  return all(nodes.map((node) => renderNode(node, isInLink)));
}

function renderNode(node: Node, isInLink: boolean): ReactNode {
  const content = "children" in node && node.type !== "table" ? render(node.children, isInLink || node.type === "link") : "alt" in node && node.alt;
  switch (node.type) {
    case "text":
      return isInLink ? node.value : plainText(node.value, []);
    case "html":
      return <span className="raw">{node.value}</span>;
    // A message's headings are no part of the page's outline.
    case "heading":
      return <p className="heading">{content}</p>;
    case "break":
      return <br />;
    case "thematicBreak":
      return <hr />;
    case "code":
      return <pre dir="ltr"><code>{node.value}</code></pre>;
    case "inlineCode":
      return <code>{node.value}</code>;
    case "list":
      return createElement(node.ordered ? "ol" : "ul", { start: node.start }, content);
    case "link":
    case "image":
      return !isInLink && /^(https?:\/\/|mailto:)/i.test(node.url) ? link(node.url, content || node.url) : content;
    case "definition":
      return <p>{node.label}: {plainText(node.url, [])}</p>;
    case "table": {
      const cell = (tag: string, nodes: readonly Node[], column: number): ReactElement => createElement(tag, { style: { textAlign: node.align?.[column] ?? "start" } }, render(nodes));
      const rows = node.children.map((row, index) => createElement("tr", null, ...row.children.map(({ children }, column) => cell(index === 0 ? "th" : "td", children, column))));
      return <table><tbody>{all(rows)}</tbody></table>;
    }
    default:
      return node.type in TAGS ? createElement(TAGS[node.type as keyof typeof TAGS], null, content) : content;
  }
}

function link(href: string, content: ReactNode): ReactElement {
  return <a href={href} target="_blank" rel="noopener noreferrer">{content}</a>;
}

/** The parts of a text have no identity, so they need no keys. */
function all(parts: readonly ReactNode[]): ReactElement {
  return createElement(Fragment, null, ...parts);
}
