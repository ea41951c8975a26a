import type {
  ClusterStatus,
  ServerResources,
  ServerStatus,
} from "../../../api/registry-service.ts";
import { WAIT_FOR_BUS_MS } from "../../../replication/cluster.ts";
import { describeIncompatibleReplica } from "../../../replication/core/incompatible-replicas.ts";
import {
  type ReadinessCheck,
  readinessCheck,
  readinessFromProblem,
} from "../../../shared/core/readiness-check.ts";
import { diskProblems } from "./disk-problems.ts";

/**
 * After this time, a replica reports ready even if it has not caught up with its peers. A stale replica is better than
 * none, and agents keep the endpoints that an unsettled replica does not list.
 */
export const MAX_READY_WAIT_MS = 30_000;

export interface ReadinessFacts {
  readonly isDraining: boolean;
  /** The reason why the replica temporarily rejects all callers, if any. */
  readonly whyUnsure?: string | undefined;
  /** The reason why the replica temporarily rejects agents, if any. */
  readonly whyLacking?: string | undefined;
  /** Whether the replica still waits for its peers before it serves lists to clients of other registries. */
  readonly awaitsPeers?: boolean;
  readonly status: ServerStatus;
  /** `undefined` for a standalone replica. */
  readonly cluster: ClusterStatus | undefined;
}

/**
 * Decides whether clients should be sent to this replica. A clustered replica becomes ready once it has caught up with
 * its reachable peers, and stays ready during a NATS outage. An outage at startup delays readiness by ten seconds.
 * Problems that do not affect clients only mark the replica as degraded.
 */
export class ReadinessTracker {
  #isWaitOver = false;

  /** Returns the checks that determine readiness. The checks must be cheap, because probes arrive every second. */
  gates(facts: ReadinessFacts): ReadinessCheck[] {
    const { isDraining, whyUnsure, whyLacking, awaitsPeers, status, cluster } = facts;
    const isCaughtUp = (cluster?.isSynced ?? true) && !awaitsPeers;
    const waitMs = isIsolated(cluster) ? WAIT_FOR_BUS_MS : MAX_READY_WAIT_MS;
    this.#isWaitOver ||= isCaughtUp || status.isSettled || status.uptimeMs >= waitMs;
    return [
      readinessCheck(
        "serving",
        isDraining ? "failing" : "ok",
        isDraining ? "it is shutting down" : "",
      ),
      readinessCheck(
        "synced",
        isCaughtUp ? "ok" : this.#unsynced(),
        isCaughtUp ? "" : `records of its peers ${isIsolated(cluster) ? "may be" : "are"} missing`,
      ),
      ...(whyUnsure === undefined ? [] : [readinessCheck("trust", "failing", whyUnsure)]),
      ...(whyLacking === undefined ? [] : [readinessCheck("resources", "failing", whyLacking)]),
    ];
  }

  /** Returns the checks that determine readiness, followed by the informational checks. */
  checks(
    facts: ReadinessFacts,
    resources: Pick<ServerResources, "stateDirectory" | "policyStore">,
  ): ReadinessCheck[] {
    const { stateDirectory, policyStore } = resources;
    const { status, cluster } = facts;
    const frozen = status.frozen.map(({ scope, reason }) => `${scope}: ${reason}`).join("; ");
    return [
      ...this.gates(facts),
      readinessFromProblem("settled", status.isSettled ? "" : whyUnsettled(cluster)),
      busCheck(cluster),
      readinessFromProblem(
        "disk",
        stateDirectory.problem || diskProblems(status, resources).join("; "),
      ),
      readinessFromProblem("policies", policyStore.problem),
      readinessFromProblem("expiry", frozen),
    ];
  }

  #unsynced(): "degraded" | "failing" {
    return this.#isWaitOver ? "degraded" : "failing";
  }
}

function whyUnsettled(cluster: ClusterStatus | undefined): string {
  const [stray] = cluster?.strays ?? [];
  if (stray !== undefined) return describeIncompatibleReplica(stray);
  return isIsolated(cluster) ? LONE : UNSETTLED;
}

function isIsolated(cluster: ClusterStatus | undefined): boolean {
  return cluster?.members.some((one) => one.isSelf && one.isIsolated) === true;
}

const LONE =
  "it is cut off from the other replicas and may not know every instance; it sends its clients to look for another one";

const UNSETTLED =
  "it started a moment ago and may not know every instance; agents remove nothing without a cause";

function busCheck(cluster: ClusterStatus | undefined): ReadinessCheck {
  if (cluster === undefined) return readinessCheck("bus", "ok", "none: this replica runs alone");
  const { bus } = cluster;
  if (bus.isConnected) return readinessCheck("bus", "ok", "");
  const seconds = Math.round(bus.forMs / 1_000);
  const problem = bus.lastProblem || "NATS has not answered yet";
  return readinessCheck("bus", "degraded", `not connected for ${seconds} s: ${problem}`);
}
