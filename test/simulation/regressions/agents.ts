import { ReplicaKnowledge } from "../../../src/discovery/core/replica-knowledge.ts";
import { RetiredRegistrations } from "../../../src/discovery/core/retired-registrations.ts";
import { ServiceTable } from "../../../src/proxy/upstream/service-table.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { type DetectableFault, patchGetter, patchMember } from "../breaks.ts";
import { AgentObservations } from "../seen-by-agent.ts";

/** Fixed bugs that left an agent with wrong endpoints, resources or limits. */
export const AGENT_REGRESSIONS: Readonly<Record<string, DetectableFault>> = {
  /** An agent ignores an operator's revision that arrives with outdated content, so that revision later undoes an eviction. */
  "revision-undoes-eviction": {
    violation: /may pick \S+, whose end it has seen/,
    plant: plantIgnoredRevision,
  },
  /** An agent keeps a Route that the replicas have lost, if the service has no endpoints. */
  "lost-route-kept": { violation: /a\d has another Route of/, plant: plantKeptRecord },
  /** The simulation's check overlooks a drain that a replica confirms by settling, after the replica has lost the undrain. */
  "confirmed-drain-unseen": {
    violation: /of calm: a\d has \S+ as draining instead of healthy/,
    plant: () => patchMember(AgentObservations.prototype, "confirm", () => undefined),
  },
  /** After an outage, a replica divides a rate before it notices that a peer is still silent. */
  "silent-peer-without-demand": {
    violation: /was given the share of a rate that another agent uses/,
    plant: () =>
      patchGetter(ReplicaKnowledge.prototype, "knowsAllAgents", function () {
        return this.canDenyExistence && this.hasAllPeerChanges;
      }),
  },
};

function plantIgnoredRevision(): () => void {
  const { removed } = RetiredRegistrations.prototype;
  return patchMember(
    RetiredRegistrations.prototype,
    "removed",
    function (this: RetiredRegistrations, removal, held) {
      removed.call(this, removal, held);
    },
  );
}

function plantKeptRecord(): () => void {
  const { apply } = ServiceTable.prototype;
  return patchMember(ServiceTable.prototype, "apply", function (this: ServiceTable, update, epoch) {
    const entry = this.entry(serviceKey(update.namespace, update.service));
    const isEmpty = update.type !== "service" && update.kind === "absent";
    // The agent keeps a record that seems to come from the current replica.
    if (entry !== undefined && isEmpty) entry.recordEpoch = epoch;
    return apply.call(this, update, epoch);
  });
}
