import { FailureRun } from "../../../src/proxy/health/core/failure-run.ts";
import { RequestRouter } from "../../../src/proxy/request/router.ts";
import { BackupMoves } from "../../../src/proxy/upstream/backup-moves.ts";
import { Diversions } from "../../../src/proxy/upstream/diversions.ts";
import { type PlantedFault, patchMember } from "../breaks.ts";
import type { Violation } from "./oracle.ts";

/** The injected bugs, by the names that `--break` accepts, with the violation that each must cause. */
export const PLANTED_CHOICE_FAULTS: Readonly<
  Record<string, PlantedFault & { readonly violation: Violation }>
> = {
  /** An ejection empties a backend as health checks do, which opens the Route's other versions. */
  "ejection-opens": {
    violation: "forbidden",
    plant: () => patchMember(RequestRouter.prototype, "hasInstances", () => false),
  },
  /** Any failure justifies a backup. */
  "burst-moves": {
    violation: "harmed",
    plant: () => patchMember(FailureRun.prototype, "isLasting", () => true),
  },
  /** No failure justifies a backup. */
  "never-moves": {
    violation: "missed",
    plant: () => patchMember(FailureRun.prototype, "isLasting", () => false),
  },
  /** Connections to a backup are never closed. */
  "no-return": {
    violation: "stuck",
    plant: () => patchMember(Diversions.prototype, "add", () => undefined),
  },
  /** A move to a backup is not reported. */
  "silent-move": {
    violation: "forbidden",
    plant: () => patchMember(BackupMoves.prototype, "left", () => undefined),
  },
};
