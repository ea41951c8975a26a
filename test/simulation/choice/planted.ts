import { Detour } from "../../../src/proxy/health/core/detour.ts";
import { FailureRun } from "../../../src/proxy/health/core/failure-run.ts";
import { BackupMoves } from "../../../src/proxy/upstream/backup-moves.ts";
import { Diversions } from "../../../src/proxy/upstream/diversions.ts";
import { type PlantedFault, patchMember } from "../breaks.ts";
import type { Violation } from "./oracle.ts";
import { hasBackup, isFailure, isPartialFailure, type Scenario } from "./scenario.ts";

interface ChoiceFault extends PlantedFault {
  /** The violation that the bug must cause. */
  readonly violation: Violation;
  /** Whether the scenario can show the bug. A search skips the others. */
  readonly suits: (scenario: Scenario) => boolean;
}

/** The injected bugs, by the names that `--break` accepts. */
export const PLANTED_CHOICE_FAULTS: Readonly<Record<string, ChoiceFault>> = {
  /** Any failure justifies a backup. */
  "burst-moves": {
    violation: "harmed",
    suits: (scenario) => hasBackup(scenario) && !isFailure(scenario.condition),
    plant: () => patchMember(FailureRun.prototype, "isProven", () => true),
  },
  /** No failure justifies a backup. */
  "never-moves": {
    violation: "missed",
    suits: needsBackup,
    plant: () => patchMember(FailureRun.prototype, "isProven", () => false),
  },
  /** An operation stays at the primaries while they serve any other one. */
  "never-detours": {
    violation: "left_failing",
    suits: (scenario) => hasBackup(scenario) && isPartialFailure(scenario.condition),
    plant: () => patchMember(Detour.prototype, "diverts", () => false),
  },
  /** Connections to a backup are never closed. */
  "no-return": {
    violation: "stuck",
    suits: (scenario) => needsBackup(scenario) && scenario.traffic === "tcp-pool",
    plant: () => patchMember(Diversions.prototype, "add", () => undefined),
  },
  /** A move to a backup is not reported. */
  "silent-move": {
    violation: "forbidden",
    suits: needsBackup,
    plant: () => patchMember(BackupMoves.prototype, "left", () => undefined),
  },
};

function needsBackup(scenario: Scenario): boolean {
  return (
    hasBackup(scenario) && isFailure(scenario.condition) && scenario.affected === scenario.primaries
  );
}
