/** The maximum edit distance for a suggestion. Beyond two typos, the text is probably a different word. */
const MAX_DISTANCE = 2;

/** The known word that the user probably meant; `undefined` when none is close. */
export function closestWord(
  text: string,
  known: readonly string[],
  maxDistance: number = MAX_DISTANCE,
): string | undefined {
  let best: string | undefined;
  let bestDistance = maxDistance + 1;
  for (const word of known) {
    if (Math.abs(text.length - word.length) > maxDistance) continue;
    const distance = editDistance(text.toLowerCase(), word.toLowerCase());
    if (distance >= bestDistance || distance >= word.length) continue;
    best = word;
    bestDistance = distance;
  }
  return best;
}

/** Counts insertions, deletions, replacements and swaps of neighbours. Source: optimal string alignment. */
function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const cost = a[i - 1] === b[j - 1] ? 0 : 1;
      let steps = Math.min((last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1, (last[j - 1] ?? 0) + cost);
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (isSwap) steps = Math.min(steps, (beforeLast[j - 2] ?? 0) + 1);
      row.push(steps);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? 0;
}
