import {
  type CheckFaultCase,
  type FactsChange,
  withAgents,
  withCluster,
  withMember,
} from "./changes.ts";
import { aClusterMember, aClusterSummary } from "./cluster.ts";

/** Makes the only live replica advertise a loopback address, while an agent runs on another machine. */
const onLoopback: FactsChange = (well) => ({
  ...withAgents({ id: "far", peer: "10.0.0.7:40000" })(well),
  cluster: aClusterSummary({
    members: aClusterSummary().members.map((one) => ({
      ...one,
      address: one.isSelf ? "127.0.0.1:7400" : "",
      state: one.isSelf ? ("alive" as const) : ("left" as const),
    })),
    bus: undefined,
  }),
});

export const CLUSTER_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "replica-id-twice",
    change: withCluster({ identity: "duplicate" }),
    says: /uses the replica id one and is older/,
    mends: /--replica-id one-2/,
  },
  {
    id: "replica-id-twice",
    change: withCluster({ identity: "fenced" }),
    says: /newer/,
    mends: /--replica-id one-2/,
  },
  {
    id: "replica-cloned",
    change: (well) => ({ ...well, clonedReplicaIds: ["two"] }),
    says: /no key on record/,
    mends: /WEIR_JOIN/,
  },
  {
    id: "identity-copied",
    change: (well) => ({ ...well, sharedHolders: ["8c06872964.91c2f53649f58246"] }),
    says: /two hosts/,
    mends: /its own token/,
  },
  {
    id: "cluster-isolated",
    change: withMember({ isIsolated: true }),
    says: /isolated/,
    mends: /weir members --server 10\.0\.0\.2:7400/,
  },
  {
    id: "cluster-alone",
    change: withCluster({ members: aClusterSummary().members.slice(0, 1) }),
    says: /No other replica/,
    mends: /weir server --cluster weir --nats nats:\/\/10\.0\.0\.9:4222/,
  },
  {
    id: "cluster-alone",
    change: withCluster({
      members: aClusterSummary().members.slice(0, 1),
      redundancy: {
        survivesLoss: false,
        reason: "it has 1 of 3 replicas",
        toleratedFailures: 0,
        faults: [],
      },
    }),
    says: /No other replica/,
    mends: /^weir token create --role replica.* WEIR_JOIN=TOKEN weir server$/,
  },
  {
    id: "replica-check-failed",
    change: withCluster({
      redundancy: {
        survivesLoss: true,
        reason: "",
        toleratedFailures: 1,
        faults: [
          {
            replicaId: "e",
            description: "replica e is unreachable at 10.0.0.5:7403 from a",
            fix: "allow TCP port 7403",
          },
        ],
      },
    }),
    says: /Replica e is unreachable at 10\.0\.0\.5:7403 from a/,
    mends: /allow TCP port 7403/,
  },
  {
    id: "cluster-not-redundant",
    change: withCluster({
      redundancy: {
        survivesLoss: false,
        reason: "it has 2 of 3 replicas",
        toleratedFailures: 0,
        faults: [],
      },
    }),
    says: /It has 2 of 3 replicas/,
    mends: /weir members/,
  },
  {
    id: "member-dead",
    change: withCluster({
      members: [
        ...aClusterSummary().members,
        aClusterMember({ id: "x", state: "dead", silentMs: 60_000 }),
      ],
    }),
    says: /1m ago/,
    mends: /systemctl restart/,
  },
  {
    id: "member-suspect",
    change: withMember({ state: "suspect", silentMs: 7_000 }),
    says: /7s ago/,
    mends: /check --wait 60s/,
  },
  { id: "member-behind", change: withMember({ lag: 2_000 }), says: /2000/, mends: /weir members/ },
  {
    id: "member-clock",
    change: withMember({ clockOffsetMs: -1_500 }),
    says: /1\.5s behind/,
    mends: /set-ntp/,
  },
  {
    id: "member-clock",
    severity: "error",
    change: withMember({ clockOffsetMs: 9_000 }),
    says: /9s ahead/,
    mends: /set-ntp/,
  },
  {
    id: "member-version-skew",
    change: withMember({ softwareVersion: "1.10.0" }),
    says: /runs 1\.10\.0, .* runs 1\.0\.0/,
    mends: /weir-mesh-1\.10\.0\.tgz/,
  },
  {
    id: "advertise-missing",
    change: withMember({ address: "" }),
    says: /without --advertise/,
    mends: /weir server --advertise/,
  },
  {
    id: "advertise-loopback",
    change: withMember({ address: "localhost:7400" }),
    says: /localhost:7400, but replica one is at 10\.0\.0\.1:7400/,
    mends: /--advertise ADDRESS/,
  },
  {
    id: "advertise-loopback",
    change: onLoopback,
    says: /127\.0\.0\.1:7400, but agent far connects from 10\.0\.0\.7:40000/,
    mends: /--advertise ADDRESS/,
  },
  {
    id: "advertise-twice",
    change: withMember({ address: "10.0.0.1:7400" }),
    says: /one, two/,
    mends: /a different address for each/,
  },
];
