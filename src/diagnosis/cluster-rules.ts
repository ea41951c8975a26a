import type { ClusterMember, ClusterSummary } from "../replication/cluster-status.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { withoutPort } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import { isSameBuild, splitSoftwareVersion } from "../shared/core/software-version.ts";
import type { MeshFacts } from "./facts.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  isWithoutNats,
  type RuleViolation,
  violationIf,
  weirCommand,
} from "./rule.ts";

/** Above this clock skew, the replicas' logs show events in the wrong order. */
const CLOCK_WARNING_MS = 1_000;

/** Above this clock skew, replicas no longer adopt each other's timestamps. */
const CLOCK_ERROR_MS = 5_000;

/** The replication lag, in changes, that triggers a warning. It exceeds the changes of one busy second. */
const FAR_BEHIND = 1_000;

type ClusterCheck = (cluster: ClusterSummary, facts: MeshFacts) => RuleViolation[];

/** Builds a rule check that applies only to clusters, and finds nothing for a standalone server. */
function ofCluster(find: ClusterCheck): DiagnosisRule["find"] {
  return (facts) =>
    facts.cluster && (facts.cluster.members.length === 0 ? [] : find(facts.cluster, facts));
}

function ofOthers(
  find: (member: ClusterMember, facts: MeshFacts) => Omit<RuleViolation, "subject"> | undefined,
): DiagnosisRule["find"] {
  return ofCluster(({ members }, facts) =>
    members.flatMap((member) => {
      const found = member.isSelf ? undefined : find(member, facts);
      return found === undefined ? [] : [{ subject: `replica ${member.id}`, ...found }];
    }),
  );
}

const isLive = ({ state }: ClusterMember): boolean => state === "alive" || state === "suspect";

export const CLUSTER_RULES: readonly DiagnosisRule[] = [
  {
    id: "replica-id-twice",
    severity: "error",
    title: "Two processes run with the same replica id",
    why: "Each process mistakes the other's changes for its own. The older process stops, and the newer process keeps the id.",
    find: ofCluster(({ identity, members }) => {
      const id = members.find(({ isSelf }) => isSelf)?.id ?? "";
      return violationIf(identity !== "sole", () => ({
        subject: `replica ${id}`,
        what: `Another process uses the replica id ${id} and is ${identity === "fenced" ? "newer" : "older"}.`,
        fix: `weir server --replica-id ${id}-2    # give each process its own id; the default is the host name`,
      }));
    }),
  },
  {
    id: "replica-cloned",
    severity: "error",
    title: "A replica runs on a copy of another replica's state directory",
    why: "Both replicas use the same private key, so revoking either replica also revokes the other.",
    find: ({ cluster, clonedReplicaIds = [] }) =>
      cluster &&
      clonedReplicaIds.map((id) => ({
        subject: `replica ${id}`,
        what: "The cluster is in strict mode, and the CA has no key on record for this replica. The replica is a copy, or was just revoked.",
        fix: "weir token create --role replica    # then stop the replica, empty its state directory, and start it with WEIR_JOIN=TOKEN",
      })),
  },
  {
    id: "identity-copied",
    severity: "warning",
    title: "Two hosts connect to this replica with the same identity key",
    why: "The private key was copied with a machine, or was stolen. Revoking the key locks out both hosts.",
    find: ({ sharedHolders = [] }) =>
      sharedHolders.map((holder) => ({
        subject: `holder ${holder}`,
        what: "Calls with this identity key come alternately from two hosts.",
        fix: "weir holders    # then join each machine with its own token, and revoke the shared key",
      })),
  },
  {
    id: "cluster-isolated",
    severity: "error",
    title: "A replica is partitioned from the majority of replicas",
    why: "A partitioned replica keeps listing instances that have stopped, and its agents miss changes made at other replicas.",
    find: ofCluster(({ members, bus }) =>
      members
        .filter(({ isSelf, isIsolated }) => isIsolated && (!isSelf || bus?.isConnected === true))
        .filter(isLive)
        .map(({ id, address }) => ({
          subject: `replica ${id}`,
          what: "The replica is isolated: it cannot reach a majority of the known replicas.",
          fix: `weir members --server ${address || "HOST:PORT"}    # shows the unreachable replicas. To check that all NATS servers are connected, run: nats server list`,
        })),
    ),
  },
  {
    id: "cluster-alone",
    severity: "warning",
    title: "The control plane uses NATS, but has only one replica",
    why: "If the only replica fails, no instance can register, drain or deregister until the replica is back.",
    find: ofCluster(({ members, name, bus }) =>
      violationIf(bus?.isConnected === true && members.filter(isLive).length === 1, () => ({
        subject: `cluster ${name}`,
        what: "No other replica is running or reachable.",
        fix: `weir server --cluster ${name} --nats ${bus?.server ?? ""} --replica-id ID --advertise HOST:PORT    # on two more machines; with the Helm chart, set server.replicas=3`,
      })),
    ),
  },
  {
    id: "member-dead",
    severity: "error",
    title: "A replica stopped responding without a clean shutdown",
    why: "The replica's agents and clients must fail over to other replicas, and the cluster may not survive another failure.",
    // The alarm is paused without NATS, because all other replicas then appear dead.
    alarm: { forMs: 30_000, isPaused: isWithoutNats },
    find: ofCluster(({ members }) =>
      members
        .filter(({ state }) => state === "dead")
        .map(({ id, silentMs, address }) => ({
          subject: `server ${id}`,
          what: `The replica's last heartbeat arrived ${formatDuration(silentMs)} ago.`,
          fix: `systemctl restart weir-server    # on the machine of ${address || "that replica"}. A dead replica is removed from the member list after a day`,
        })),
    ),
  },
  {
    id: "member-suspect",
    severity: "warning",
    title: "A replica has sent no heartbeat for more than 5 s",
    why: "Agents of the unresponsive replica may miss changes. After 15 s without a heartbeat, the other replicas take over its registrations.",
    find: ofOthers(({ state, silentMs, address }, facts) =>
      // Without NATS, every replica seems silent. The NATS rules report that case.
      state !== "suspect" || facts.cluster?.bus?.isConnected !== true
        ? undefined
        : {
            what: `The replica's last heartbeat arrived ${formatDuration(silentMs)} ago.`,
            fix: `${weirCommand(facts, "check --wait 60s")}    # waits for a short pause to pass. If the problem persists, run: weir check --server ${address || "HOST:PORT"}`,
          },
    ),
  },
  {
    id: "member-behind",
    severity: "warning",
    title: "This replica lags far behind another replica",
    why: "Agents of the lagging replica receive registrations and removals late.",
    find: ofOthers((member, facts) =>
      !isLive(member) || member.lag < FAR_BEHIND
        ? undefined
        : {
            what: `The checked replica is missing ${member.lag} changes from this peer.`,
            fix: `${weirCommand(facts, "members")}    # the LAG column should decrease. Otherwise look for the findings nats-slow, nats-overload and event-loop-lag`,
          },
    ),
  },
  {
    id: "member-clock",
    severity: "warning",
    title: "The clocks of two replicas differ by more than 1 s (error: 5 s)",
    why: "Logs show events in the wrong order. While replicas are partitioned, an older process can win an instance id from a newer one.",
    alarm: { forMs: 300_000 },
    find: ofCluster(({ members }) => {
      const clocks = members.filter(isLive).sort((a, b) => a.clockOffsetMs - b.clockOffsetMs);
      const [slow, fast] = [clocks[0], clocks.at(-1)];
      if (slow === undefined || fast === undefined) return [];
      const apartMs = fast.clockOffsetMs - slow.clockOffsetMs;
      // The finding starts with the replica whose clock differs more from this replica's clock.
      const [odd, side, other] =
        -slow.clockOffsetMs > fast.clockOffsetMs
          ? ([slow, "behind", fast] as const)
          : ([fast, "ahead of", slow] as const);
      return violationIf(apartMs > CLOCK_WARNING_MS, () => ({
        subject: "clocks",
        severity: apartMs > CLOCK_ERROR_MS ? "error" : "warning",
        what: `The clock of server ${odd.id} is ${formatDuration(apartMs)} ${side} the clock of ${other.id}.`,
        fix: "timedatectl set-ntp true    # on both machines. `chronyc tracking` shows which clock is wrong",
      }));
    }),
  },
  {
    id: "member-version-skew",
    severity: "warning",
    title: "Replicas run different versions or commits",
    why: "Replicas of 0.4.0 and newer work together during an upgrade. Some new features are unavailable until every replica is upgraded.",
    find: ofOthers((member, { server }) =>
      !isLive(member) ||
      server === undefined ||
      isSameBuild(member.softwareVersion, server.softwareVersion)
        ? undefined
        : {
            what: `This peer runs ${member.softwareVersion}, but the checked replica runs ${server.softwareVersion}.`,
            fix: `npm install -g ./weir-mesh-${newerOf(member.softwareVersion, server.softwareVersion)}.tgz    # on the machine with the older version, then restart the replica. Build the file with npm pack in a clone of the repository`,
          },
    ),
  },
  {
    id: "advertise-missing",
    severity: "warning",
    title: "A replica does not advertise an address",
    why: "Agents and clients cannot discover a replica without an address, so they cannot fail over to it.",
    find: ofCluster(({ members }) =>
      members
        .filter((member) => isLive(member) && member.address === "")
        .map(({ id }) => ({
          subject: `replica ${id}`,
          what: "The replica was started without --advertise.",
          fix: "weir server --advertise HOST:7400    # an address that agents can reach",
        })),
    ),
  },
  {
    id: "advertise-loopback",
    severity: "error",
    title:
      "A replica advertises a loopback address, but other replicas or agents run on other machines",
    why: "Remote agents that use the loopback address connect to their own machine, so they cannot fail over to this replica.",
    find: ofCluster(({ members }, { agents = [] }) => {
      const live = members.filter((member) => isLive(member) && member.address !== "");
      const [local, far] = [live.filter(isLocal), live.filter((member) => !isLocal(member))];
      const agent = agents.find(({ peer }) => peer !== "" && !isThisMachine(withoutPort(peer)));
      const elsewhere = far[0]?.address ?? agent?.peer;
      if (elsewhere === undefined) return [];
      return local.map(({ id, address }) => ({
        subject: `replica ${id}`,
        what: `The replica advertises ${address}, but ${far[0] === undefined ? `agent ${agent?.id} connects from` : `replica ${far[0].id} is at`} ${elsewhere}.`,
        fix: "weir server --advertise ADDRESS-OF-ITS-MACHINE:7400",
      }));
    }),
  },
  {
    id: "advertise-twice",
    severity: "error",
    title: "Two replicas advertise the same address",
    why: "An agent that tries to fail over may reconnect to the same replica and never reach the second replica.",
    find: ofCluster(({ members }) => {
      const byAddress = new Map<string, string[]>();
      for (const { id, address } of members.filter(isLive)) {
        if (address !== "") byAddress.set(address, [...(byAddress.get(address) ?? []), id]);
      }
      return [...byAddress]
        .filter(([, ids]) => ids.length > 1)
        .map(([address, ids]) => ({
          subject: address,
          what: `Replicas ${abbreviateList(ids)} advertise the same address, ${address}.`,
          fix: "weir server --advertise HOST:PORT    # use a different address for each replica",
        }));
    }),
  },
];

const isLocal = ({ address }: ClusterMember): boolean => isThisMachine(withoutPort(address));

function newerOf(a: string, b: string): string {
  return splitSoftwareVersion(a.localeCompare(b, "en", { numeric: true }) > 0 ? a : b).version;
}
