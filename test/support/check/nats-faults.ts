import {
  type CheckFaultCase,
  withBus,
  withCluster,
  withNatsServer,
  withPolicyStore,
  withServer,
} from "./changes.ts";
import { aNatsStoreState } from "./facts.ts";

const lost = { isConnected: false, rttMs: undefined, lastProblem: "the server said no" };

/** Faults of NATS, and of the policy store in JetStream. */
export const NATS_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "nats-unreachable",
    change: withBus({ ...lost, lastProblemKind: "unreachable" }),
    says: /not been connected to nats:\/\/10\.0\.0\.9:4222 for 3m: the server said no\./,
    mends: /nc -vz 10\.0\.0\.9 4222/,
  },
  {
    id: "nats-unreachable",
    change: withBus({ ...lost, lastProblem: "", server: "", lastProblemKind: undefined }),
    says: /has not responded yet/,
    mends: /nc -vz HOST 4222/,
  },
  {
    id: "nats-tls",
    change: withBus({ ...lost, lastProblemKind: "tls" }),
    says: /no/,
    mends: /nats-ca/,
  },
  {
    id: "nats-auth",
    change: withBus({ ...lost, lastProblemKind: "auth" }),
    says: /no/,
    mends: /--nats-creds/,
  },
  {
    id: "nats-protocol",
    change: withBus({ ...lost, lastProblemKind: "protocol" }),
    says: /no/,
    mends: /8222/,
  },
  {
    id: "nats-permission",
    change: withBus({
      denied: [{ operation: "publish", subject: "weir.weir.v1.0.hb.x", fix: "" }],
    }),
    says: /lacks the publish permission for 1 subject: weir\.weir\.v1/,
    mends: /allow: \["weir\.weir\.>"\].*--signal reload/,
  },
  {
    id: "nats-max-payload",
    change: withBus({ maxPayloadBytes: 65_535 }),
    says: /65535 bytes/,
    mends: /max_payload: 1MB/,
  },
  {
    id: "nats-max-payload",
    severity: "error",
    change: withBus({ maxPayloadBytes: 4_096 }),
    says: /4096 bytes/,
    mends: /max_payload: 1MB/,
  },
  {
    id: "nats-version",
    change: withBus({ serverVersion: "2.10.27" }),
    says: /2\.10\.27 .*loses acknowledged writes.*start-up race/,
    mends: /2\.15\.3 or newer/,
  },
  { id: "nats-slow", change: withBus({ rttMs: 80 }), says: /80ms/, mends: /NEARBY/ },
  {
    id: "nats-slow",
    severity: "error",
    change: withBus({ rttMs: 1_500 }),
    says: /1\.5s/,
    mends: /NEARBY/,
  },
  {
    id: "nats-flapping",
    change: withBus({ reconnectCount: 3, forMs: 4_000, lastProblem: "reset" }),
    says: /reconnected 3 times, most recently 4s ago: reset/,
    mends: /journalctl/,
  },
  {
    id: "nats-overload",
    change: withBus({ lastProblemKind: "overload", lastProblem: "slow consumer" }),
    says: /3m ago: slow consumer/,
    mends: /write_deadline/,
  },
  {
    id: "nats-garbage",
    change: withCluster({ garbageCount: 2 }),
    says: /2 messages/,
    mends: /nats sub 'weir\.weir\.>'/,
  },
  {
    id: "jetstream-off",
    change: withPolicyStore({ problem: "it is off", problemKind: "no-jetstream" }),
    says: /It is off\./,
    mends: /jetstream \{/,
  },
  {
    id: "jetstream-no-quorum",
    change: withPolicyStore({ problem: "no majority", problemKind: "no-quorum" }),
    says: /No majority/,
    mends: /server report jetstream/,
  },
  {
    id: "jetstream-storage-full",
    change: withPolicyStore({ problem: "no room", problemKind: "storage-full" }),
    says: /No room\./,
    mends: /max_file_store/,
  },
  {
    id: "jetstream-storage-full",
    severity: "warning",
    change: withNatsServer({ storageShare: 0.81 }),
    says: /uses 81 % of its storage/,
    mends: /max_file_store/,
  },
  {
    id: "policies-replaced",
    change: withPolicyStore({ problem: "made anew", problemKind: "replaced" }),
    says: /Made anew/,
    mends: /weir restore --to-nats/,
  },
  {
    id: "policies-forbidden",
    change: withPolicyStore({ problem: "forbidden", problemKind: "forbidden" }),
    says: /Forbidden/,
    mends:
      /\$JS\.API\.>.*\$KV\.weir-policies\.>.*\$JS\.FC\.KV_.*\$JS\.FC\.\*\.\*\.KV_weir-policies\.>/,
  },
  {
    id: "policies-read-only",
    severity: "error",
    change: withPolicyStore({ problem: "odd", problemKind: "other" }),
    says: /Odd/,
    mends: /stream info KV_weir-policies/,
  },
  {
    id: "server-degraded",
    change: withServer({
      degraded: ["unreadable"],
      policyStore: aNatsStoreState({
        isWritable: true,
        problem: "unreadable",
        problemKind: "other",
      }),
    }),
    says: /unreadable/,
    mends: /weir apply/,
  },
  {
    id: "policy-copies-few",
    change: withPolicyStore({ copies: { wanted: 1, current: 1, serverCount: 3 } }),
    says: /1 of 3 NATS servers keeps/,
    mends: /stream edit KV_weir-policies --replicas=3/,
  },
  {
    id: "policy-copies-behind",
    change: withPolicyStore({ copies: { wanted: 3, current: 2, serverCount: 3 } }),
    says: /2 of 3 copies/,
    mends: /stream info/,
  },
  {
    id: "nats-sync-interval",
    change: withNatsServer({ syncsAlways: false }),
    says: /2\.15\.3 writes to disk every 2m/,
    mends: /sync_interval: always/,
  },
  {
    id: "nats-sync-interval",
    change: withNatsServer({ syncsAlways: false, syncIntervalMs: undefined, version: "2.9.10" }),
    says: /2\.9\.10 does not report/,
    mends: /2\.10 or newer/,
  },
];
