import type { SettingsFile } from "./settings-file.ts";

/** A template has variables on many lines, and a few warnings are enough to show that it was not rendered. */
const MAX_WARNINGS = 10;

/** Matches quoted text, in which `#` starts no comment, or a comment. */
const QUOTED_OR_COMMENT = /("[^"]*"|'[^']*')|(?:^|\s)#.*/g;

/** Matches `${NAME}` and the start of `${NAME:-default}`. The default is left out, because it may be a secret. */
const VARIABLE = /\$\{([A-Za-z_]\w{0,127})[-:?+}]/;

/**
 * Warns about `${NAME}` in a settings file. The text is searched instead of the parsed values, so that the warning also
 * explains a file that the braces make invalid.
 */
export function unexpandedVariableWarnings({ path, text }: SettingsFile): string[] {
  const warnings = text.split(/\r\n?|\n/).flatMap((line, i) => {
    const name = VARIABLE.exec(line.replace(QUOTED_OR_COMMENT, "$1"))?.[1];
    if (name === undefined) return [];
    return `${path}:${i + 1}: \${${name}} is used as text, because Weir does not replace variables in settings files; write the value, or render the file first, for example with envsubst`;
  });
  return warnings.slice(0, MAX_WARNINGS);
}
