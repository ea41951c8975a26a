import type { RouteRequest } from "./request-match.ts";
import { lenientPathReadings } from "./rule-path.ts";
import type { CompiledRule, Guard, ServiceRules } from "./service-rules.ts";

export interface Rewriting {
  readonly rule: CompiledRule;
  /** The guards that cover the path before the rewrite; all guards if that path is unknown. */
  readonly guards: readonly Guard[];
}

/**
 * Finds the rules whose rewrite can produce a path, whatever else they match.
 * @param path normalised, and without the query
 */
export function rewritingsTo(
  rules: ServiceRules,
  request: RouteRequest,
  path: string,
): Rewriting[] {
  const readings = [path, ...lenientPathReadings(path)];
  return rules.normalIndex.matches.flatMap((match) => {
    const { target: rule } = match;
    const { prefix, path: template } = rule.spec.rewrite ?? {};
    const head = (template?.split("$")[0] ?? prefix)?.replace(/\/+$/, "").toLowerCase();
    if (head === undefined) return [];
    const reading = readings.find((one) => one.toLowerCase().startsWith(head));
    if (reading === undefined) return [];
    if (template !== undefined || match.pattern !== undefined)
      return { rule, guards: rules.guards };
    const original = match.path + reading.slice(head.length);
    const covers = ({ appliesTo }: Guard): boolean =>
      appliesTo(request, original, lenientPathReadings(original));
    return { rule, guards: rules.guards.filter(covers) };
  });
}
