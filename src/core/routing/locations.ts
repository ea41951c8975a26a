import type { ServiceKey } from "../model/names.ts";
import { MatchIndex } from "./match-index.ts";
import { compileMatch, type RouteRequest } from "./request-match.ts";
import type { GuardSpec, LocationSpec, SpecReaders } from "./route-spec.ts";
import { looseMatch, loosePath, normalMatch } from "./rule-path.ts";

/** Tests the host of a request and its path. @param path normalised, without its query */
export type LocationTest = (request: RouteRequest, path: string) => boolean;

const NO_CALLER = (): string => "";

/** Some servers split a path at these, and others do not. */
const UNCERTAIN_SEPARATOR = /[;\\]|%2F|%5C/;

/** Whether a request is at any of the locations. */
export function locationTest(
  locations: readonly LocationSpec[],
  service: ServiceKey,
  { regExp }: SpecReaders,
): LocationTest {
  if (locations.length === 0) return () => false;
  const index = new MatchIndex(
    locations.map((one) => compileMatch(normalMatch(one), true, service, regExp)),
  );
  return (request, path) => index.find(request, path, NO_CALLER) !== undefined;
}

/**
 * Whether a guard applies to a request. In doubt it does: the guard covers every spelling that a lenient server takes for a
 * protected path, while an exception covers only its own spelling.
 */
export function guardScope(
  { matches = [{}], except = [] }: GuardSpec,
  service: ServiceKey,
  readers: SpecReaders,
): LocationTest {
  const testOf = (locations: readonly LocationSpec[]): LocationTest =>
    locationTest(locations, service, readers);
  const isPattern = ({ path }: LocationSpec): boolean => path?.regex !== undefined;
  const loose = new MatchIndex(
    matches.map((one) => compileMatch(looseMatch(one), true, service, readers.regExp)),
  );
  const matchesPattern = testOf(matches.filter(isPattern));
  const isExempt = testOf(except.filter((one) => !isPattern(one)));
  const isExemptByPattern = testOf(except.filter(isPattern));
  return (request, path) => {
    const lenient = loosePath(path);
    const isMatched =
      loose.find(request, lenient, NO_CALLER) !== undefined ||
      matchesPattern(request, path) ||
      matchesPattern(request, `${lenient}/`);
    if (!isMatched || isExempt(request, path)) return false;
    // An exception for `.*\.css` must not admit `/admin;.css`.
    return !isExemptByPattern(request, path) || UNCERTAIN_SEPARATOR.test(path);
  };
}
