/** Finds search terms and mentions in a text. */
import { defined } from "./defined.ts";

/** `text.slice(from, to)` */
export type Span = readonly [from: number, to: number];

/** A character with its marks, or a run of white space. React Native has no `Intl.Segmenter`. */
const UNIT = /\s+|\S(?:\p{M}|[\uff9e\uff9f\u1160-\u11ff])*/gu;
/** The variants that Unicode does not decompose. */
const PLAIN: Readonly<Record<string, string>> = { "‘": "'", "’": "'", "‚": "'", ʼ: "'", "′": "'", "“": '"', "”": '"', "„": '"', ø: "o", ł: "l", đ: "d", ħ: "h", ς: "σ" };

/** The two forms of sigma count as one, because a letter is lowercased here without its neighbours. */
export function fold(text: string): string {
  return text.normalize("NFKC").toLowerCase().replaceAll("ς", "σ");
}

/** As the server's search compares: without differences of case, width, accents, kana, quotation marks, invisible characters and white space. */
function foldForSearch(text: string): string {
  const bare = text.replaceAll("´", "'").normalize("NFKD").replace(/\p{Default_Ignorable_Code_Point}/gu, "").replace(/\p{M}/gu, (mark) => (isAccent(mark) ? "" : mark));
  const plain = bare.toLowerCase().toUpperCase().toLowerCase().replace(/[^ -~]/gu, (character) => PLAIN[character] ?? character);
  return plain.replace(/[ァ-ヶヽヾ]/g, (kana) => String.fromCharCode(kana.charCodeAt(0) - 0x60)).replace(/\s+/g, " ").normalize("NFC");
}

/** The combining classes 10 to 36, and from 200. JavaScript shows a class only by how normalization orders it beside those of 9, 84 and 132. */
function isAccent(mark: string): boolean {
  const isAbove = (one: string, other: string): boolean => (one + other).normalize("NFD") !== one + other;
  return isAbove(mark, "\u0f74") || (isAbove(mark, "\u094d") && isAbove("\u0c55", mark));
}

/** The terms of a query. White space separates them, except between quotation marks. */
export function termsOf(query: string): string[] {
  return query.split(/["“”„]/).flatMap((part, index) => (index % 2 === 1 ? part.trim() : part.split(/\s+/))).filter((term) => term !== "");
}

/** Where the terms occur, ascending and without overlaps. Folding changes lengths, so each folded unit remembers its origin. */
export function findTerms(text: string, terms: readonly string[]): Span[] {
  let folded = "";
  const origins: Span[] = [];
  for (const { 0: segment, index } of text.matchAll(UNIT)) {
    folded += foldForSearch(segment);
    while (origins.length < folded.length) origins.push([index, index + segment.length]);
  }
  const wanted = terms.map((term) => foldForSearch(term).replaceAll('"', ""));
  const spans = wanted.flatMap((term) => occurrences(folded, term).map(([from, to]): Span => [defined(origins[from])[0], defined(origins[to - 1])[1]]));
  return merged(spans);
}

/** Where `@name` stands as a whole word, for any of these names. */
export function findMentions(text: string, names: readonly string[]): Span[] {
  const isInWord = (character = ""): boolean => /[\p{L}\p{N}_-]/u.test(character);
  const spans = names.flatMap((name) => occurrences(text, `@${name}`));
  return merged(spans.filter(([from, to]) => !isInWord(text[from - 1]) && !isInWord(text[to])));
}

/** Cuts `text` at the spans, and lets `mark` and `plain` make the parts. */
export function cut<Part>(text: string, spans: readonly Span[], mark: (text: string) => Part, plain: (text: string) => Part[]): Part[] {
  const parts = spans.flatMap(([from, to], index) => [...plain(text.slice(spans[index - 1]?.[1] ?? 0, from)), mark(text.slice(from, to))]);
  return [...parts, ...plain(text.slice(spans.at(-1)?.[1] ?? 0))];
}

function occurrences(text: string, part: string): Span[] {
  const spans: Span[] = [];
  for (let at = text.indexOf(part); part !== "" && at >= 0; at = text.indexOf(part, at + part.length)) spans.push([at, at + part.length]);
  return spans;
}

function merged(spans: readonly Span[]): Span[] {
  const result: [number, number][] = [];
  for (const [from, to] of [...spans].sort((a, b) => a[0] - b[0])) {
    const last = result.at(-1);
    if (last && from < last[1]) last[1] = Math.max(last[1], to);
    else result.push([from, to]);
  }
  return result;
}
