import { EndpointSet } from "../../../src/discovery/core/endpoint-set.ts";
import { Subscription } from "../../../src/discovery/core/subscription.ts";
import type { PeerReport } from "../../../src/drains/core/drain-verdict.ts";
import { PeerDrainPoller } from "../../../src/drains/drain-polls.ts";
import { OwnerCalls } from "../../../src/replication/owner-calls.ts";
import { type DetectableFault, patchGetter, patchMember } from "../breaks.ts";

const SAFE_BUT_PICKED = /is SAFE and \S+ still picks it/;

/** Fixed bugs that made a drain report SAFE too early. */
export const DRAIN_REGRESSIONS: Readonly<Record<string, DetectableFault>> = {
  /** A drain does not wait for an agent that acknowledges a list but keeps its previous endpoints. */
  "safe-while-held": {
    violation: SAFE_BUT_PICKED,
    plant: () => patchGetter(Subscription.prototype, "keepsOldEndpoints", () => false),
  },
  /** A drain counts a replacement that an agent refuses, because a restore has undone the replacement's eviction. */
  "safe-by-refused-replacement": { violation: SAFE_BUT_PICKED, plant: plantSilentRefusal },
  /** After a pause, a replica takes the earlier answers of its peers for current ones. */
  "safe-by-old-answer": {
    violation: /is SAFE and \S+ has \d+ requests there/,
    plant: plantOldAnswers,
  },
  /** A restarted replica does not wait for the agents of a peer that it has not heard since its start. */
  "safe-without-unmet-peer": {
    violation: SAFE_BUT_PICKED,
    plant: () => patchMember(OwnerCalls.prototype, "unmet", () => []),
  },
};

function plantSilentRefusal(): () => void {
  const { apply } = EndpointSet.prototype;
  return patchMember(EndpointSet.prototype, "apply", function (this: EndpointSet, update, epoch) {
    return { ...apply.call(this, update, epoch), held: this.heldCount > 0 };
  });
}

function plantOldAnswers(): () => void {
  const { reports } = PeerDrainPoller.prototype;
  const previous = new WeakMap<PeerDrainPoller, PeerReport[]>();
  return patchMember(PeerDrainPoller.prototype, "reports", function (this: PeerDrainPoller) {
    const current = reports.call(this).map((report) => {
      const last = previous.get(this)?.find(({ replicaId }) => replicaId === report.replicaId);
      const isAged = typeof report.answer === "string" && /not answered for/.test(report.answer);
      return isAged && last !== undefined ? { ...report, answer: last.answer } : report;
    });
    previous.set(this, current);
    return current;
  });
}
