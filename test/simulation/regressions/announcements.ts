import { Membership } from "../../../src/replication/core/membership.ts";
import { OwnChangePublisher } from "../../../src/replication/own-changes.ts";
import { type DetectableFault, patchMember } from "../breaks.ts";
import { patchDuring } from "./scoped-patch.ts";

const ANNOUNCED_EARLY = /announced \S+, which r\d lacks/;

/** Fixed bugs that reported an instance as ready before every replica with clients had it. */
export const ANNOUNCEMENT_REGRESSIONS: Readonly<Record<string, DetectableFault>> = {
  /** A silent peer counts as out of contact because of what its last heartbeat said. */
  "ready-by-old-heartbeat": {
    violation: ANNOUNCED_EARLY,
    plant: () => patchMember(Membership.prototype, "hasRecentHeartbeat", () => true),
  },
  /** A peer that restarted with a clock in the past counts as out of contact since its former run. */
  "ready-despite-lower-epoch": {
    violation: ANNOUNCED_EARLY,
    plant: () =>
      patchMember(Membership.prototype, "lowerEpochAgeMs", () => Number.POSITIVE_INFINITY),
  },
  /** A raised epoch starts with an empty log, so a peer that has loaded nothing seems to have every change. */
  "ready-after-raised-epoch": {
    violation: ANNOUNCED_EARLY,
    plant: () =>
      patchDuring(OwnChangePublisher.prototype, "restart", () =>
        patchMember(OwnChangePublisher.prototype, "written", () => undefined),
      ),
  },
};
