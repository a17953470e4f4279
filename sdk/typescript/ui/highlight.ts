/** Finds search terms and mentions in a text. */
import { defined } from "./defined.ts";

/** `text.slice(from, to)` */
export type Span = readonly [from: number, to: number];

/** Made on first use, because React Native has no `Intl.Segmenter`. */
let graphemes: Intl.Segmenter | undefined;

/** The two forms of sigma count as one, because a letter is lowercased here without its neighbours. */
export function fold(text: string): string {
  return text.normalize("NFKC").toLowerCase().replaceAll("ς", "σ");
}

/** Close to how the server's search compares: also without accents and quotation marks. */
function foldForSearch(text: string): string {
  return fold(text).normalize("NFD").replace(/[\u0300-\u036f"“”„«»]/g, "").replaceAll("’", "'").toUpperCase();
}

/** Where the terms occur, ascending and without overlaps. Folding changes lengths, so each folded unit remembers its origin. */
export function findTerms(text: string, terms: readonly string[]): Span[] {
  let folded = "";
  const origins: Span[] = [];
  graphemes ??= new Intl.Segmenter();
  for (const { segment, index } of graphemes.segment(text)) {
    folded += foldForSearch(segment);
    while (origins.length < folded.length) origins.push([index, index + segment.length]);
  }
  const spans = terms.map(foldForSearch).flatMap((term) => occurrences(folded, term).map(([from, to]): Span => [defined(origins[from])[0], defined(origins[to - 1])[1]]));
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
