const ANCHORED = /^\^\(\?:(.*)\)\$$/s;

/** An escape, a character class, or any other character. */
const TOKEN = /\\.|\[(?:\\.|[^\]\\])*\]|./gs;

const LITERAL = /^(?:[\w/~%:=@,;-]|\\[^\w\s])$/;

/**
 * Returns text with which every match of a regular expression begins; `""` if none is known.
 * @param source of the form `^(?:EXPRESSION)$`
 */
export function literalPrefixOf(source: string): string {
  const tokens = ANCHORED.exec(source)?.[1]?.match(TOKEN) ?? [];
  if (!isOneSequence(tokens)) return "";
  let prefix = "";
  for (const [i, token] of tokens.entries()) {
    if (!LITERAL.test(token) || /^[?*{]$/.test(tokens[i + 1] ?? "")) break;
    prefix += token.at(-1);
  }
  return prefix;
}

/** Whether the expression has no alternative outside a group, and does not close the group that encloses it. */
function isOneSequence(tokens: readonly string[]): boolean {
  let depth = 0;
  for (const token of tokens) {
    if (token === "(") depth++;
    if (token === ")") depth--;
    if (depth < 0 || (token === "|" && depth === 0)) return false;
  }
  return true;
}
