import {
  degradedBy,
  type ReadinessCheck,
  readinessCheck,
} from "../../../core/model/readiness-check.ts";
import { strayText } from "../../../core/replication/strays.ts";
import type {
  ClusterStatus,
  ServerResources,
  ServerStatus,
} from "../../../ports/registry-service.ts";
import { WAIT_FOR_BUS_MS } from "../replication/cluster.ts";
import { diskProblems } from "./disk-problems.ts";

/**
 * A replica that cannot catch up with its peers serves what it has after this time: agents keep what an
 * unsettled replica does not list, and no ready replica is worse than one that is behind.
 */
export const READY_AT_LATEST_MS = 30_000;

export interface ReadinessFacts {
  readonly isDraining: boolean;
  /** Why it refuses its callers for now. */
  readonly whyUnsure?: string | undefined;
  /** Why it refuses agents for now. */
  readonly whyLacking?: string | undefined;
  /** It gives no lists to clients of other registries yet. */
  readonly awaitsPeers?: boolean;
  readonly status: ServerStatus;
  /** `undefined` for a replica that runs alone. */
  readonly cluster: ClusterStatus | undefined;
}

/**
 * Whether clients should be sent to this replica. A replica of a cluster becomes ready once it has caught up
 * with the peers that it hears, and stays ready in an outage of NATS; at a start, an outage costs ten
 * seconds. Problems that do not harm clients make the replica degraded.
 */
export class Readiness {
  #wasSynced = false;

  /** The checks that decide. They are cheap, because probes come every second. */
  gates(facts: ReadinessFacts): ReadinessCheck[] {
    const { isDraining, whyUnsure, whyLacking, awaitsPeers, status, cluster } = facts;
    const isSynced = (cluster?.isSynced ?? true) && !awaitsPeers;
    const waitMs = isIsolated(cluster) ? WAIT_FOR_BUS_MS : READY_AT_LATEST_MS;
    this.#wasSynced ||= isSynced || status.isSettled || status.uptimeMs >= waitMs;
    return [
      readinessCheck(
        "serving",
        isDraining ? "failing" : "ok",
        isDraining ? "it is shutting down" : "",
      ),
      readinessCheck(
        "synced",
        isSynced ? "ok" : this.#unsynced(),
        isSynced ? "" : `records of its peers ${isIsolated(cluster) ? "may be" : "are"} missing`,
      ),
      ...(whyUnsure === undefined ? [] : [readinessCheck("trust", "failing", whyUnsure)]),
      ...(whyLacking === undefined ? [] : [readinessCheck("resources", "failing", whyLacking)]),
    ];
  }

  /** The checks that decide, and those that only inform. */
  checks(
    facts: ReadinessFacts,
    resources: Pick<ServerResources, "stateDirectory" | "policyStore">,
  ): ReadinessCheck[] {
    const { stateDirectory, policyStore } = resources;
    const { status, cluster } = facts;
    const frozen = status.frozen.map(({ scope, reason }) => `${scope}: ${reason}`).join("; ");
    return [
      ...this.gates(facts),
      degradedBy("settled", status.isSettled ? "" : whyUnsettled(cluster)),
      busCheck(cluster),
      degradedBy("disk", stateDirectory.problem || diskProblems(status, resources).join("; ")),
      degradedBy("policies", policyStore.problem),
      degradedBy("expiry", frozen),
    ];
  }

  #unsynced(): "degraded" | "failing" {
    return this.#wasSynced ? "degraded" : "failing";
  }
}

function whyUnsettled(cluster: ClusterStatus | undefined): string {
  const [stray] = cluster?.strays ?? [];
  if (stray !== undefined) return strayText(stray);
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
