/** Checks of answers, because a fast error is no result. They search for the catalog's names, and so work for any format. */
import { NAMES } from "./setup/catalog.ts";

const EXCERPT = 300;

export function expectText(answer: string, wanted: string | RegExp): void {
  if (typeof wanted === "string" ? answer.includes(wanted) : wanted.test(answer)) return;
  throw new Error(`the answer lacks ${wanted}: ${excerpt(answer)}`);
}

/** Requires that the answer mentions each of these services, instances or addresses. */
export function expectAll(answer: string, names: readonly string[]): void {
  const found = namesIn(answer);
  const missing = names.filter((name) => !found.has(name));
  if (missing.length === 0) return;
  const what = `${missing.length} of ${names.length} names, such as ${missing[0]}`;
  throw new Error(`the answer lacks ${what}: ${excerpt(answer)}`);
}

/** Requires that the answer mentions some addresses, and only those that are allowed. */
export function expectAmong(answer: string, allowed: readonly string[]): void {
  const found = new Set(answer.match(NAMES.address));
  if (found.size > 0 && found.isSubsetOf(new Set(allowed))) return;
  throw new Error(`the answer has no address, or a wrong one: ${excerpt(answer)}`);
}

/** Requires that the answer mentions all of these addresses, and no other. */
export function expectExactly(answer: string, addresses: readonly string[]): void {
  expectAll(answer, addresses);
  expectAmong(answer, addresses);
}

function namesIn(answer: string): Set<string> {
  const names = Object.values(NAMES).flatMap((pattern) => answer.match(pattern) ?? []);
  return new Set(names.map((name) => name.toLowerCase()));
}

function excerpt(answer: string): string {
  return JSON.stringify(answer.slice(0, EXCERPT));
}
