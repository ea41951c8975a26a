import type { ClusterMember, ClusterSummary } from "../api/cluster.ts";
import { formatDuration } from "../core/model/duration-text.ts";
import { withoutPort } from "../core/model/host-port.ts";
import { isThisMachine } from "../core/model/loopback.ts";
import type { MeshFacts } from "./facts.ts";
import { type Found, isWithoutNats, onlyIf, type Rule, someOf, weir } from "./rule.ts";

/** From here on, the replicas' logs contradict each other. */
const CLOCK_WARNING_MS = 1_000;

/** From here on, records of the replica that is ahead are refused. */
const CLOCK_ERROR_MS = 5_000;

/** More than the changes of a busy second, so it is not just a moment behind. */
const FAR_BEHIND = 1_000;

type ClusterCheck = (cluster: ClusterSummary, facts: MeshFacts) => Found[];

/** A rule about the replicas; it finds nothing for a server that runs alone. */
function ofCluster(find: ClusterCheck): Rule["find"] {
  return (facts) =>
    facts.cluster && (facts.cluster.members.length === 0 ? [] : find(facts.cluster, facts));
}

/** A rule that looks at each of the other replicas. */
function ofOthers(
  find: (member: ClusterMember, facts: MeshFacts) => Omit<Found, "subject"> | undefined,
): Rule["find"] {
  return ofCluster(({ members }, facts) =>
    members.flatMap((member) => {
      const found = member.isSelf ? undefined : find(member, facts);
      return found === undefined ? [] : [{ subject: `replica ${member.id}`, ...found }];
    }),
  );
}

const isLive = ({ state }: ClusterMember): boolean => state === "alive" || state === "suspect";

export const CLUSTER_RULES: readonly Rule[] = [
  {
    id: "replica-id-twice",
    severity: "error",
    title: "Two processes run with the same replica id",
    why: "Each mistakes the other's changes for its own; the older process stops, and the newer one keeps the id.",
    find: ofCluster(({ identity, members }) => {
      const id = members.find(({ isSelf }) => isSelf)?.id ?? "";
      return onlyIf(identity !== "sole", () => ({
        subject: `replica ${id}`,
        what: `Another process calls itself ${id} and is ${identity === "fenced" ? "newer" : "older"}.`,
        fix: `weir server --replica-id ${id}-2    # give each process its own id; the default is the host name`,
      }));
    }),
  },
  {
    id: "replica-cloned",
    severity: "error",
    title: "A replica runs on a copy of another one's state directory",
    why: "The two share one key, so neither can be revoked without the other.",
    find: ({ cluster, clonedReplicaIds = [] }) =>
      cluster &&
      clonedReplicaIds.map((id) => ({
        subject: `replica ${id}`,
        what: "It runs in a strict cluster, and the CA has no key of its own for it: it is a copy, or was just revoked.",
        fix: "weir token create --role replica    # then stop it, empty its state directory, and start it with --join TOKEN",
      })),
  },
  {
    id: "identity-copied",
    severity: "warning",
    title: "One holder is connected to this replica from two hosts",
    why: "A machine was copied with its identity, or that was stolen. Neither can be revoked without the other.",
    find: ({ sharedHolders = [] }) =>
      sharedHolders.map((holder) => ({
        subject: `holder ${holder}`,
        what: "It calls from two hosts in turn.",
        fix: "weir holders    # then join each machine with a token of its own, and revoke this holder",
      })),
  },
  {
    id: "cluster-isolated",
    severity: "error",
    title: "A replica hears too few of the others to declare any of them dead",
    why: "It keeps all instances, including those that are gone, and its agents miss changes made at other replicas.",
    find: ofCluster(({ members, bus }) =>
      members
        .filter(({ isSelf, isIsolated }) => isIsolated && (!isSelf || bus?.isConnected === true))
        .filter(isLive)
        .map(({ id, address }) => ({
          subject: `replica ${id}`,
          what: "It is isolated: it does not hear more than half of the replicas that it knows.",
          fix: `weir members --server ${address || "HOST:PORT"}    # shows which replicas it misses; check that all NATS servers are connected: nats server list`,
        })),
    ),
  },
  {
    id: "cluster-alone",
    severity: "warning",
    title: "The control plane uses NATS, but has no other replica",
    why: "If it fails, no instance can register, drain or deregister until it is back.",
    find: ofCluster(({ members, name, bus }) =>
      onlyIf(bus?.isConnected === true && members.filter(isLive).length === 1, () => ({
        subject: `cluster ${name}`,
        what: "No other replica is running, or none can be heard.",
        fix: `weir server --cluster ${name} --nats ${bus?.server ?? ""} --replica-id ID --advertise HOST:PORT    # on two more machines; with the Helm chart, set server.replicas=3`,
      })),
    ),
  },
  {
    id: "member-dead",
    severity: "error",
    title: "A replica disappeared without shutting down",
    why: "Its agents and clients have to move to the other replicas, and one more failure may be too much.",
    // Without NATS all others seem dead.
    alarm: { forMs: 30_000, isPaused: isWithoutNats },
    find: ofCluster(({ members }) =>
      members
        .filter(({ state }) => state === "dead")
        .map(({ id, silentMs, address }) => ({
          subject: `server ${id}`,
          what: `It was last heard ${formatDuration(silentMs)} ago.`,
          fix: `systemctl restart weir-server    # on the machine of ${address || "that replica"}; a replica that is gone for good is forgotten after a day`,
        })),
    ),
  },
  {
    id: "member-suspect",
    severity: "warning",
    title: "A replica has been silent for more than 5 s",
    why: "After 15 s the others take over its records; its agents may miss changes made at other replicas.",
    find: ofOthers(({ state, silentMs, address }, facts) =>
      // Without the bus every replica seems silent; the NATS rules report that.
      state !== "suspect" || facts.cluster?.bus?.isConnected !== true
        ? undefined
        : {
            what: `It was last heard ${formatDuration(silentMs)} ago.`,
            fix: `${weir(facts, "check --wait 60s")}    # a short pause ends by itself; otherwise check the replica: weir check --server ${address || "HOST:PORT"}`,
          },
    ),
  },
  {
    id: "member-behind",
    severity: "warning",
    title: "The control plane is far behind another replica",
    why: "Its agents learn late about instances that register or leave there.",
    find: ofOthers((member, facts) =>
      !isLive(member) || member.lag < FAR_BEHIND
        ? undefined
        : {
            what: `${member.lag} of its changes are missing here.`,
            fix: `${weir(facts, "members")}    # LAG should shrink; if not, look for nats-slow, nats-overload and event-loop-lag`,
          },
    ),
  },
  {
    id: "member-clock",
    severity: "warning",
    title: "The clocks of two replicas differ by more than 1 s (error: 5 s)",
    why: "Logs show events in the wrong order, and records of a replica whose clock is more than 5 s ahead are held back for 10 s.",
    alarm: { forMs: 300_000 },
    find: ofCluster(({ members }) => {
      const clocks = members.filter(isLive).sort((a, b) => a.clockOffsetMs - b.clockOffsetMs);
      const [slow, fast] = [clocks[0], clocks.at(-1)];
      if (slow === undefined || fast === undefined) return [];
      const apartMs = fast.clockOffsetMs - slow.clockOffsetMs;
      // The one that is further from this replica's clock comes first.
      const [odd, side, other] =
        -slow.clockOffsetMs > fast.clockOffsetMs
          ? ([slow, "behind", fast] as const)
          : ([fast, "ahead of", slow] as const);
      return onlyIf(apartMs > CLOCK_WARNING_MS, () => ({
        subject: "clocks",
        severity: apartMs > CLOCK_ERROR_MS ? "error" : "warning",
        what: `The clock of server ${odd.id} is ${formatDuration(apartMs)} ${side} that of ${other.id}.`,
        fix: "timedatectl set-ntp true    # on both machines; `chronyc tracking` shows which one is wrong",
      }));
    }),
  },
  {
    id: "member-refused",
    severity: "error",
    title: "Records of a replica are refused because they are dated in the future",
    why: "This replica and its agents do not know the instances in these records.",
    find: ofOthers(({ quarantinedCount, address }) =>
      quarantinedCount === 0
        ? undefined
        : {
            what: `${quarantinedCount} of its records were refused here.`,
            fix: `timedatectl set-ntp true    # on the machine of ${address || "that replica"}; then restart the server there`,
          },
    ),
  },
  {
    id: "member-version-skew",
    severity: "warning",
    title: "Replicas run different versions",
    why: "Versions one minor release apart work together during an upgrade: features that need all replicas wait until the last one is upgraded.",
    find: ofOthers((member, { server }) =>
      !isLive(member) || server === undefined || member.softwareVersion === server.softwareVersion
        ? undefined
        : {
            what: `It runs ${member.softwareVersion}; the control plane that was asked runs ${server.softwareVersion}.`,
            fix: `npm install -g ./weir-mesh-${newerOf(member.softwareVersion, server.softwareVersion)}.tgz    # made by npm pack in a clone; on the machine with the older version; then restart it`,
          },
    ),
  },
  {
    id: "advertise-missing",
    severity: "warning",
    title: "A replica does not advertise an address",
    why: "Agents and clients do not learn about it, so none of them moves there when another replica fails.",
    find: ofCluster(({ members }) =>
      members
        .filter((member) => isLive(member) && member.address === "")
        .map(({ id }) => ({
          subject: `replica ${id}`,
          what: "It was started without --advertise.",
          fix: "weir server --advertise HOST:7400    # an address that agents can reach",
        })),
    ),
  },
  {
    id: "advertise-loopback",
    severity: "error",
    title:
      "A replica advertises a loopback address, but other replicas or agents run on other machines",
    why: "Agents that follow this address connect to their own machine, so they have one replica less to fail over to.",
    find: ofCluster(({ members }, { agents = [] }) => {
      const live = members.filter((member) => isLive(member) && member.address !== "");
      const [local, far] = [live.filter(isLocal), live.filter((member) => !isLocal(member))];
      const agent = agents.find(({ peer }) => peer !== "" && !isThisMachine(withoutPort(peer)));
      const elsewhere = far[0]?.address ?? agent?.peer;
      if (elsewhere === undefined) return [];
      return local.map(({ id, address }) => ({
        subject: `replica ${id}`,
        what: `It advertises ${address}, but ${far[0] === undefined ? `agent ${agent?.id} connects from` : `replica ${far[0].id} is at`} ${elsewhere}.`,
        fix: "weir server --advertise ADDRESS-OF-ITS-MACHINE:7400",
      }));
    }),
  },
  {
    id: "advertise-twice",
    severity: "error",
    title: "Two replicas advertise the same address",
    why: "Agents that leave one of them may come back to the same one, and never find the other.",
    find: ofCluster(({ members }) => {
      const byAddress = new Map<string, string[]>();
      for (const { id, address } of members.filter(isLive)) {
        if (address !== "") byAddress.set(address, [...(byAddress.get(address) ?? []), id]);
      }
      return [...byAddress]
        .filter(([, ids]) => ids.length > 1)
        .map(([address, ids]) => ({
          subject: address,
          what: `Replicas ${someOf(ids)} advertise the same address, ${address}.`,
          fix: "weir server --advertise HOST:PORT    # a different one for each replica",
        }));
    }),
  },
];

const isLocal = ({ address }: ClusterMember): boolean => isThisMachine(withoutPort(address));

/** The higher of two versions, compared number by number. */
function newerOf(a: string, b: string): string {
  return a.localeCompare(b, "en", { numeric: true }) > 0 ? a : b;
}
