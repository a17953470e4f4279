/** Finds the links in a text. */

export type Piece = { readonly text: string; readonly href?: string };

/** Cuts out the addresses of web pages; no other scheme ever becomes a link. */
export function pieces(text: string): Piece[] {
  const found: Piece[] = [];
  let end = 0;
  for (const match of text.matchAll(/\bhttps?:\/\/[^\s<>"]+/gi)) {
    const address = withoutPunctuation(match[0]);
    // React Native has no `canParse`.
    if (URL.canParse?.(address) === false) continue;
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
  while (".,:;!?'*_".includes(address.charAt(end - 1))) end--;
  // Counted once: an address may be thousands of brackets.
  for (let surplus = address.split(")").length - address.split("(").length; surplus > 0 && address[end - 1] === ")"; surplus--) end--;
  return address.slice(0, end);
}
