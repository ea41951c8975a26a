/** Envoy compares paths as they were sent, so a deny-all rule must also match the spellings that lenient servers accept. */
import { findForeignRegexSyntax } from "../../../../routing/core/foreign-syntax.ts";
import { isFailClosedRule } from "../../../../routing/core/guarded-route.ts";
import type { CompiledMatch } from "../../../../routing/core/request-match.ts";
import { alsoMatchUpperCase, lenientPathReadings } from "../../../../routing/core/rule-path.ts";
import type { CompiledRule } from "../../../../routing/core/service-rules.ts";
import { normalizePath } from "../../../../shared/core/normal-path.ts";

type Match = CompiledMatch<CompiledRule>;

/** Ordinary paths escape these characters, so an escape is rejected only if a closed path contains its character. */
const OFTEN_ESCAPED = /[!"$&'()*+,]/g;

/** Adds the other spellings of closed paths. Envoy must ignore letter case in their exact and prefix matches. */
export function withClosedSpellings(matches: readonly Match[]): readonly Match[] {
  const isClosed = ({ target }: Match): boolean => isFailClosedRule(target.spec);
  const first = matches.find(isClosed);
  if (first === undefined) return matches;
  const all = matches.flatMap((match) =>
    isClosed(match) ? spellingsOf(match).map((path) => ({ ...match, path })) : match,
  );
  const path = unusualPathRegex(all.filter(isClosed));
  return [{ ...first, host: "*", pathKind: "regex", path, conditions: [] }, ...all];
}

function spellingsOf({ pathKind, path }: Match): string[] {
  if (pathKind === "regex") {
    // Editing syntax such as `\p{Ll}` would make it invalid, and Envoy would reject all routes.
    const isForeign = findForeignRegexSyntax([{ path: { regex: path } }]).length > 0;
    return [isForeign ? path : `(?:${alsoMatchUpperCase(path)})/?`];
  }
  const readings = lenientPathReadings(normalizePath(path) ?? path).map((one) =>
    one.replace(/\/$/, ""),
  );
  const endings =
    pathKind === "exact" ? readings.flatMap((one) => [one || "/", `${one}/`]) : readings;
  return [...new Set([path, ...endings])];
}

/** Matches paths that are not normalized. In RE2, `\C` is any byte, whereas `.` does not match invalid UTF-8. */
function unusualPathRegex(closed: readonly Match[]): string {
  const characters = closed.flatMap(({ pathKind, path }) =>
    pathKind === "regex" ? [] : (path.match(OFTEN_ESCAPED) ?? []),
  );
  const lastDigits = Array.from(new Set(characters), (one) =>
    (one.charCodeAt(0) % 16).toString(16),
  );
  return String.raw`(?i)\C*(//|/\.\.?(/|$)|%(2[d-f${lastDigits.join("")}]|[3-7])|[;\\])\C*`;
}
