import type { ServiceKey } from "../../shared/core/names.ts";
import { MatchIndex } from "./match-index.ts";
import { compileMatch, type RouteRequest } from "./request-match.ts";
import type { GuardSpec, LocationSpec, SpecValueParsers } from "./route-spec.ts";
import { alsoMatchLowerCase, normalizeMatch, toLenientMatch } from "./rule-path.ts";

/** Tests the host of a request and its path. @param path normalised, without its query */
export type LocationTest = (request: RouteRequest, path: string) => boolean;

/** Tests whether a guard covers a request. @param readings the result of `lenientPathReadings(path)`, shared by all guards */
export type GuardScope = (
  request: RouteRequest,
  path: string,
  readings: readonly string[],
) => boolean;

const NO_CALLER = (): string => "";

/** Characters that only some servers treat as path separators. */
const UNCERTAIN_SEPARATOR = /[;\\]|%2F|%5C/;

export function compileLocationTest(
  locations: readonly LocationSpec[],
  service: ServiceKey,
  { regExp }: SpecValueParsers,
): LocationTest {
  if (locations.length === 0) return () => false;
  const index = new MatchIndex(
    locations.map((one) => compileMatch(normalizeMatch(one), true, service, regExp)),
  );
  return (request, path) => index.find(request, path, NO_CALLER) !== undefined;
}

/**
 * Builds a test of whether a guard applies to a request. The test fails safe: a guard covers every spelling that a
 * lenient server could resolve to a protected path, while an exception covers only its exact spelling.
 */
export function compileGuardScope(
  { matches = [{}], except = [] }: GuardSpec,
  service: ServiceKey,
  readers: SpecValueParsers,
): { readonly appliesTo: GuardScope; readonly exempts: GuardScope } {
  const testOf = (locations: readonly LocationSpec[]): LocationTest =>
    compileLocationTest(locations, service, readers);
  const isPattern = ({ path }: LocationSpec): boolean => path?.regex !== undefined;
  const loose = new MatchIndex(
    matches
      .filter((one) => !isPattern(one))
      .map((one) => compileMatch(toLenientMatch(one), true, service, readers.regExp)),
  );
  const matchesPattern = compileLocationTest(matches.filter(isPattern), service, {
    ...readers,
    regExp: (source) => readers.regExp(alsoMatchLowerCase(source)),
  });
  const isExempt = testOf(except.filter((one) => !isPattern(one)));
  const isExemptByPattern = testOf(except.filter(isPattern));
  const exempts: LocationTest = (request, path) =>
    isExempt(request, path) ||
    // An exception for `.*\.css` must not let `/admin;.css` bypass the guard.
    (isExemptByPattern(request, path) && !UNCERTAIN_SEPARATOR.test(path));
  const appliesTo: GuardScope = (request, path, readings) => {
    const isMatched =
      matchesPattern(request, path) ||
      readings.some(
        (one) =>
          loose.find(request, one, NO_CALLER) !== undefined ||
          matchesPattern(request, one) ||
          matchesPattern(request, `${one}/`),
      );
    return isMatched && !exempts(request, path);
  };
  return { appliesTo, exempts };
}
