import { expect, test } from "vitest";
import { anEndpoint } from "../../../../../test/support/client/endpoint-updates.ts";
import {
  aTrafficReport,
  equalLatencies,
} from "../../../../../test/support/telemetry/traffic-reports.ts";
import { hlcAt } from "../../../../registry/core/hlc.ts";
import { LateInstances } from "./late-instances.ts";
import { DEFAULT_SETTINGS, type RolloutSpec } from "./rollout-spec.ts";

const DAY_MS = 86_400_000;

const SPEC: RolloutSpec = {
  ...DEFAULT_SETTINGS,
  to: { version: "v2" },
  state: "promoted",
  step: 3,
  startedAtMs: 1_000,
  changedAtMs: 2_000,
};

test.each([
  ["took part in the rollout", 1_500, 0, undefined, undefined],
  ["started a day ago, and works", DAY_MS, 5, "adopted", undefined],
  ["started a day ago, and is broken", DAY_MS, 100, "adopted", "failing"],
  ["has just started, and works", 2 * DAY_MS, 0, "verifying", undefined],
  ["has just started, and is broken", 2 * DAY_MS, 100, "verifying", "failing"],
])("a restarted replica judges an instance that %s", (_, arrivedAtMs, failed, first, last) => {
  const metadata = new Map([["version", "v2"]]);
  const endpoints = [{ ...anEndpoint("a", { since: hlcAt(arrivedAtMs) }), metadata }];
  const succeeded = 100 - failed;
  const counts = { id: "a", succeeded, failed, cancelled: 0, inFlight: 0, ejectedBy: 0 };
  const report = aTrafficReport({ endpoints: [{ ...counts, ...equalLatencies(succeeded, 20) }] });
  const late = new LateInstances(SPEC);
  const states = Array.from({ length: 70 }, (_, second) => {
    const wallMs = 2 * DAY_MS + 1_000 * second;
    late.observe(SPEC, endpoints, wallMs, true);
    const state = late.verdictOn(SPEC, wallMs)?.state;
    late.count(report, wallMs);
    return state;
  });
  expect([states[0], states.at(-1)]).toEqual([first, last]);
});
