/**
 * Returns a test of whether a row's texts contain every word of a search, in any case. Pass the texts as the row shows
 * them: rows omit the `default` namespace, so the search omits it too.
 */
export function searchFor(search: string): (...texts: readonly string[]) => boolean {
  const words = search
    .toLowerCase()
    .split(/\s+/)
    .map((word) => word.replace(/^default\/(?=.)/, ""));
  return (...texts) => {
    const all = texts.join(" ").toLowerCase();
    return words.every((word) => all.includes(word));
  };
}
