import { MaintenanceRecords } from "../../../src/apps/control-plane/maintenance/maintenance-records.ts";
import { SERVICE_RULES } from "../../../src/diagnosis/service-rules.ts";
import { AgentCheck } from "../agent-check.ts";
import { type DetectableFault, patchMember } from "../breaks.ts";
import { patchDuring } from "./scoped-patch.ts";

/** Fixed bugs that made the findings of `weir check` seem to contradict the agents. */
export const STATUS_REGRESSIONS: Readonly<Record<string, DetectableFault>> = {
  /** The findings know maintenance only from its records, although a peer's decision may arrive without the record. */
  "maintenance-by-records": {
    violation: /finds no fault in \S+, but \S+ cannot call it/,
    plant: plantRecordsOnly,
  },
  /** The simulation's check takes an agent for up to date before the agent has heard that its replica has settled. */
  "settling-unheard": {
    violation: /says that all requests to \S+ fail, but those of \S+ succeed/,
    plant: () => patchMember(AgentCheck.prototype, "hasSettledList", () => true),
  },
};

function plantRecordsOnly(): () => void {
  const rule = SERVICE_RULES.find(({ id }) => id === "service-without-endpoints");
  if (rule === undefined) throw new Error("the rule service-without-endpoints is gone");
  return patchDuring(rule, "find", () =>
    patchMember(
      MaintenanceRecords.prototype,
      "isInMaintenance",
      function (this: MaintenanceRecords, service, endpoint) {
        return endpoint.state === "draining" && this.covering(service, endpoint).length > 0;
      },
    ),
  );
}
