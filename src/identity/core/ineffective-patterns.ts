import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import type { AccessSpec } from "./access-rules.ts";

/** Matches the route template syntax of web frameworks: `{id}`, `/:id`, `<id>`, `[0-9]`, `.*`, or a non-final `*`. */
const TEMPLATE = /[{}<>[\]^]|\/:|\*.|\/\.\*$/;

/**
 * Returns warnings for the paths and callers in an Access spec that cannot match as the author intended.
 * @param trustDomain the mesh's trust domain; `undefined` if unknown
 */
export function ineffectivePatternWarnings(
  { allow = [] }: AccessSpec,
  trustDomain: string | undefined,
): string[] {
  const paths = new Set(allow.flatMap((rule) => rule.paths ?? []));
  const callers = new Set(allow.flatMap((rule) => rule.callers ?? []));
  const isForeign = (caller: string): boolean =>
    trustDomain !== undefined &&
    (parseSpiffeId(caller)?.trustDomain ?? trustDomain) !== trustDomain;
  return [
    ...[...paths]
      .filter((path) => TEMPLATE.test(path))
      .map(
        (path) =>
          `the path ${path} matches only that very text; a path is exact, or a prefix like /users/*`,
      ),
    ...[...callers]
      .filter(isForeign)
      .map((caller) => `the caller ${caller} never matches: the trust domain is ${trustDomain}`),
  ];
}
