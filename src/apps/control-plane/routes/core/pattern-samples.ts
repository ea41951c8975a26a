/** Reads the regular expressions of rules well enough to propose example requests. Callers test each proposal. */

const TOKEN = /\\.|\[(?:\\.|[^\]\\])*\]|\((?:\?:|\?<\w+>)?|(?:[*+?]|\{\d+,?\d*\})\??|./gs;

const QUANTIFIER = /^(?:[*+?]|\{\d)/;

/** Candidate characters for examples, most readable first. */
const CHARACTERS = [
  ..."abcdefghijklmnopqrstuvwxyz1234567890ABCDEFGHIJKLMNOPQRSTUVWXYZ/.-_~ +*()$?=:,;@%",
];

/** Limits the combinations of alternatives, because one matching example is enough. */
const MAX_SAMPLES = 8;

/** Generates a few short strings that the regular expression probably matches. */
export function sampleMatches(source: string): string[] {
  return alternatives([...(source.match(TOKEN) ?? [])]);
}

/** Returns the literal prefix of every match of the regular expression. */
export function literalPrefix(source: string): string {
  let depth = 0;
  for (const token of source.match(TOKEN) ?? []) {
    if (token.startsWith("(")) depth++;
    else if (token === ")") depth--;
    else if (token === "|" && depth === 0) return "";
  }
  return /^\^?((?:[\w/-](?![*?{]))*)/.exec(source)?.[1] ?? "";
}

/** Consumes the tokens up to the end of the current group. */
function alternatives(tokens: string[]): string[] {
  const finished: string[] = [];
  let starts = [""];
  for (let token = tokens.shift(); token !== undefined && token !== ")"; token = tokens.shift()) {
    if (token === "|") {
      finished.push(...starts);
      starts = [""];
      continue;
    }
    const parts = repeated(
      token.startsWith("(") ? alternatives(tokens) : [characterFor(token)],
      tokens,
    );
    starts = starts.flatMap((start) => parts.map((part) => start + part)).slice(0, MAX_SAMPLES);
  }
  return [...finished, ...starts].slice(0, MAX_SAMPLES);
}

/** Consumes a quantifier, if one follows. */
function repeated(parts: string[], tokens: string[]): string[] {
  if (!QUANTIFIER.test(tokens[0] ?? "")) return parts;
  const quantifier = tokens.shift() ?? "";
  const minimum = quantifier.startsWith("+") ? 1 : Number.parseInt(quantifier.slice(1), 10) || 0;
  return minimum === 0 ? [...parts, ""] : parts.map((part) => part.repeat(minimum));
}

function characterFor(token: string): string {
  if (/^(?:[$^]|\\[bB])$/.test(token)) return "";
  if (token.length === 1 && token !== ".") return token;
  const pattern = new RegExp(token);
  return CHARACTERS.find((character) => pattern.test(character)) ?? token.slice(-1);
}
