import { formatDuration } from "../../../../shared/core/duration-text.ts";
import { splitHostPort } from "../../../../shared/core/host-port.ts";
import type { NatsReplica } from "../../identity/core/nats-members.ts";
import type { FaultDescription, PeerReport, PortFailure } from "./peer-report.ts";

export interface ReplicaFacts {
  readonly natsMembers: readonly NatsReplica[];
  /** The replicas whose heartbeats arrive over NATS. */
  readonly aliveIds: readonly string[];
  /** The addresses that the replicas announce in their heartbeats, by replica id. */
  readonly announced: ReadonlyMap<string, string>;
  /** The reports of the replicas that responded to a direct check, by certificate holder. */
  readonly reports: ReadonlyMap<string, PeerReport>;
  readonly founder: string;
  readonly hasMoved: boolean;
}

export interface ReplicaFault extends FaultDescription {
  readonly replicaId: string;
}

/** In strict mode, replicas reject each other's messages beyond this difference. */
const MAX_CLOCK_DIFFERENCE_MS = 600_000;

type ObservedFailure = PortFailure & { readonly from: string };

/** Lists the replicas' faults. A fault that a replica reports itself replaces the symptoms that its peers observe. */
export function findReplicaFaults(facts: ReplicaFacts, hasQuorum: boolean): ReplicaFault[] {
  const { natsMembers, reports, aliveIds } = facts;
  const failures = natsMembers.flatMap(({ replicaId: from, holder }) =>
    (reports.get(holder)?.unreachable ?? []).map((failure) => ({ ...failure, from })),
  );
  const running = natsMembers.filter(
    (one) => reports.has(one.holder) || aliveIds.includes(one.replicaId),
  );
  const needsRebuild = facts.hasMoved
    ? 2 * running.length <= natsMembers.length
    : !running.some(({ nats }) => nats.name === facts.founder);
  const faultsAt = (member: NatsReplica): ReplicaFault[] => {
    const { replicaId, holder } = member;
    const own =
      reports.get(holder)?.fault ?? movedFault(member, facts) ?? clockFault(member, facts);
    if (own !== undefined) return [{ replicaId, ...own }];
    const toMember = failures.filter((one) => one.holder === holder);
    return [...new Set(toMember.map(({ address }) => address))].map((address) => {
      const atPort = toMember.filter((one) => one.address === address);
      const blocked = atPort.filter(({ isPortOpen }) => !isPortOpen).map(({ from }) => from);
      const fix = running.includes(member)
        ? fixForRunning(replicaId, address, blocked)
        : fixForSilent(replicaId, hasQuorum, needsRebuild);
      return { replicaId, description: describe(replicaId, atPort), fix };
    });
  };
  return [...new Set([...running, ...natsMembers])].flatMap(faultsAt);
}

/** Direct checks use the recorded address, so a replica that has moved would otherwise seem to be behind a firewall. */
function movedFault(
  member: NatsReplica,
  { announced, natsMembers }: ReplicaFacts,
): FaultDescription | undefined {
  const hasNewAddress = ({ replicaId, nats }: NatsReplica): boolean =>
    (announced.get(replicaId) || nats.address) !== nats.address;
  if (!hasNewAddress(member)) return undefined;
  const { replicaId, nats } = member;
  const rebuild =
    "stop the replica with the newest resources and run `weir init --cluster --alone --advertise ADDRESS` there";
  const hasMajorityStayed = 2 * natsMembers.filter(hasNewAddress).length < natsMembers.length;
  return {
    description: `replica ${replicaId} has moved from ${nats.address} to ${announced.get(replicaId)}, and only a majority of replicas at their former addresses can record the new address`,
    fix: hasMajorityStayed
      ? `wait, and keep the other replicas running; if that is impossible, ${rebuild}`
      : `give ${replicaId} its former address back, and then move one replica at a time; if that is impossible, ${rebuild}`,
  };
}

/** A clock counts as wrong unless it agrees with a majority of the known clocks. */
function clockFault(
  { replicaId, holder }: NatsReplica,
  { reports }: ReplicaFacts,
): FaultDescription | undefined {
  const ownMs = reports.get(holder)?.clockOffsetMs;
  if (ownMs === undefined) return undefined;
  const differences = [...reports.values()].flatMap(({ clockOffsetMs }) =>
    clockOffsetMs === undefined ? [] : Math.abs(clockOffsetMs - ownMs),
  );
  const tooLarge = differences.filter((ms) => ms > MAX_CLOCK_DIFFERENCE_MS);
  if (2 * tooLarge.length < differences.length) return undefined;
  return {
    description: `the clock of replica ${replicaId} differs from its peers by ${formatDuration(Math.min(...tooLarge))}`,
    fix: `run \`sudo timedatectl set-ntp true\` on ${replicaId}`,
  };
}

function describe(replicaId: string, failures: readonly ObservedFailure[]): string {
  const sources = failures.map(({ from }) => from).join(", ");
  const { address, reason } = failures[0] as ObservedFailure;
  return `replica ${replicaId} is unreachable at ${address} from ${sources} (${reason})`;
}

function fixForRunning(replicaId: string, address: string, blocked: readonly string[]): string {
  return blocked.length > 0
    ? `allow TCP port ${splitHostPort(address).port} from ${blocked.join(", ")} to ${replicaId} in the firewalls on both sides, or correct the --advertise of ${replicaId}`
    : `check whether ${replicaId} is overloaded, or whether another server uses its address`;
}

/**
 * Suggests a fix for an unreachable replica. A revocation needs a quorum, so it is suggested only if the cluster has
 * one.
 */
function fixForSilent(replicaId: string, hasQuorum: boolean, needsRebuild: boolean): string {
  const start = `start ${replicaId} or repair its network`;
  if (hasQuorum)
    return `${start}; if the machine is permanently lost, run \`weir token revoke replica/${replicaId}\``;
  if (!needsRebuild) return start;
  return `${start}; only if the unreachable machines are permanently lost, stop this replica and run \`weir init --cluster --alone\``;
}
