import { expect, test } from "vitest";
import type { PolicyName } from "../../../src/core/balancing/policy.ts";
import {
  errorsAreNotRewarded,
  type Law,
  noWorseThanRoundRobin,
  oneSampleStarvesNothing,
  recoveredInstanceReturns,
  sharesFollowWeights,
} from "./laws.ts";

/** With how many fleets each policy that takes weights is tried. `npm run bench -- balancing-laws` tries more. */
const FLEETS: readonly (readonly [PolicyName, number])[] = [
  ["adaptive", 30],
  ["least_request", 8],
  ["least_request_full_scan", 8],
  ["peak_ewma", 8],
  ["weighted_round_robin", 3],
  ["random", 3],
  ["source_hash", 3],
];

function breaches(law: Law, policy: PolicyName, fleets: number): string[] {
  return Array.from({ length: fleets }, (_, i) => law(i + 1, policy)).flat();
}

test.each(FLEETS)("%s gives equal instances their weight's share", (policy, fleets) => {
  expect(breaches(sharesFollowWeights, policy, fleets)).toEqual([]);
});

test.each(FLEETS)("%s rewards no refusal and no failure [full]", (policy, fleets) => {
  expect(breaches(errorsAreNotRewarded, policy, fleets)).toEqual([]);
});

test.each(FLEETS)("%s starves no instance for one bad response [full]", (policy, fleets) => {
  expect(breaches(oneSampleStarvesNothing, policy, fleets)).toEqual([]);
});

test.each(FLEETS)("%s returns to an instance that has recovered [full]", (policy, fleets) => {
  expect(breaches(recoveredInstanceReturns, policy, fleets)).toEqual([]);
});

test("adaptive is never clearly worse than weighted round robin [full]", () => {
  expect(breaches(noWorseThanRoundRobin, "adaptive", 30)).toEqual([]);
});
