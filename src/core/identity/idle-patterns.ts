import type { AccessSpec } from "./access-rules.ts";
import { parseSpiffeId } from "./spiffe-id.ts";

/** How frameworks write a parameter or a pattern: `{id}`, `/:id`, `<id>`, `[0-9]`, `.*`, or `*` before the end. */
const TEMPLATE = /[{}<>[\]^]|\/:|\*.|\/\.\*$/;

/**
 * The paths and callers of an Access that its author cannot have meant, with the reason.
 * @param trustDomain of the mesh; `undefined` when it is not known
 */
export function idlePatterns(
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
