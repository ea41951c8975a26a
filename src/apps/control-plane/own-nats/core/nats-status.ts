import { natsAddress } from "../../identity/core/nats-members.ts";
import type { FaultDescription, NatsStatus } from "./peer-report.ts";
import { type OwnNatsPhase, PHASES } from "./phases.ts";
import { hasFailed, isDiskFull, type NatsServerHealth } from "./server-health.ts";

export interface SupervisorFacts {
  readonly replicaId: string;
  readonly address: string;
  readonly phase: OwnNatsPhase;
  readonly freeBytes: number;
  readonly health: readonly NatsServerHealth[];
  /** Why a server could not be started, reloaded or restarted. */
  readonly startFailure: string | undefined;
  /** Why the NATS member could not be written to the CA state. */
  readonly recordFailure: string | undefined;
}

export function natsStatusOf(facts: SupervisorFacts): NatsStatus {
  const { address, phase, health } = facts;
  const { single, cluster } = PHASES[phase];
  return {
    openPorts: [
      ...(single === "public" || cluster === "public" ? [natsAddress(address, "clients")] : []),
      ...(cluster === "off" ? [] : [natsAddress(address, "routes")]),
    ],
    fault: phase === "replacing" ? replacementFault(facts) : serverFault(facts),
    natsReason: health.find(({ reason }) => reason !== "")?.reason ?? "",
  };
}

function replacementFault({ replicaId, recordFailure }: SupervisorFacts): FaultDescription {
  const cause = recordFailure === undefined ? "" : ` (${recordFailure})`;
  return {
    description: `replica ${replicaId} is waiting to rejoin NATS, because its ID or address has changed, its NATS data is damaged, or a copy of its disk is running${cause}`,
    fix: "wait, and keep a majority of the replicas running under their former IDs and addresses; if that is impossible, stop the replica with the newest resources and run `weir init --cluster --alone --advertise ADDRESS` there",
  };
}

function serverFault({
  replicaId,
  health,
  startFailure,
  freeBytes,
}: SupervisorFacts): FaultDescription | undefined {
  const failing = health.filter(hasFailed);
  const reasons = [...failing.map(({ reason }) => reason), startFailure].filter(Boolean).join("; ");
  const freeSpace = `free disk space in the state directory of ${replicaId}`;
  if (reasons === "")
    return isDiskFull(freeBytes)
      ? { description: `the disk of replica ${replicaId} is full`, fix: freeSpace }
      : undefined;
  const needsSpace = /no space|ENOSPC|quota|is full/.test(reasons);
  return {
    description: `the NATS server of replica ${replicaId} has failed: ${reasons}`,
    fix: needsSpace
      ? `${freeSpace}, which then restarts its NATS server`
      : `wait for the automatic restart; if the error persists, stop ${replicaId}, empty its state directory, and start it with WEIR_JOIN set to a new token`,
  };
}
