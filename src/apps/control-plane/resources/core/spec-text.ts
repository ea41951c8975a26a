/** The nesting limit, which exceeds every schema's depth. Checked first, because parsers and validators recurse. */
export const MAX_SPEC_DEPTH = 32;

/** JSON with sorted keys, so that equal specs have equal text. */
export function canonicalJson(spec: unknown): string {
  return JSON.stringify(spec, (_, value: unknown) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

export function jsonNestingDepth(json: string): number {
  let depth = 0;
  let deepest = 0;
  let isInString = false;
  for (let i = 0; i < json.length; i++) {
    const character = json[i];
    if (character === "\\") i++;
    else if (character === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (character === "{" || character === "[") deepest = Math.max(deepest, ++depth);
    else if (character === "}" || character === "]") depth--;
  }
  return deepest;
}
