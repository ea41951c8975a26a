/** Asks the product for the status that `/ready` and `weir check` would report. `status.ts` judges the answers. */
import { whyShutOut } from "../../../src/apps/agent/admin/readiness.ts";
import { collectMeshFacts } from "../../../src/apps/control-plane/admin/mesh-facts.ts";
import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { FINDING_RULES } from "../../../src/diagnosis/catalogue.ts";
import type { DataPlane } from "../../../src/proxy/data-plane.ts";

/** The findings of `weir check` that say that all requests to a service fail. */
const FAILURE_RULES = FINDING_RULES.filter(({ id }) =>
  ["nothing-registered", "service-empty", "service-without-endpoints"].includes(id),
);

export function reportsReady(plane: DataPlane): boolean {
  const input = { watch: () => plane.connection, services: () => plane.table.entries() };
  return plane.whyNotReady().length + whyShutOut(input).length === 0;
}

/** @returns the subjects that are said to fail, and whether the replica could evaluate every rule */
export function reportedFailures(plane: ControlPlane): { subjects: string[]; isComplete: boolean } {
  plane.discovery.commit();
  const facts = collectMeshFacts(plane, undefined);
  const results = FAILURE_RULES.map((rule) => rule.find(facts, 0));
  return {
    subjects: results.flatMap((found) => found ?? []).map(({ subject }) => subject),
    isComplete: !results.includes(undefined),
  };
}
