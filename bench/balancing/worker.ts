/** Simulates one cell for each message. */
import { type SimPolicy, simulateBalancing } from "../../test/simulation/balancing/fleet.ts";
import type { BalancingResults } from "../../test/simulation/balancing/latencies.ts";
import { BALANCING_SCENARIOS } from "../../test/simulation/balancing/scenarios.ts";

export interface CellOrder {
  readonly scenario: string;
  readonly policy: SimPolicy;
  readonly loadPercent: number;
  readonly seed: number;
}

export type CellAnswer = BalancingResults;

const MEASURED_MS = 12_000;

process.on("message", ({ scenario, policy, loadPercent, seed }: CellOrder) => {
  const described = BALANCING_SCENARIOS[scenario];
  if (described === undefined) throw new Error(`no scenario ${scenario}`);
  const { measuredMs = MEASURED_MS } = described;
  const common = { scenario: described, policy, seed, measuredMs };
  process.send?.(simulateBalancing({ ...common, utilisation: loadPercent / 100 }));
});
