import { formatDuration } from "../shared/core/duration-text.ts";
import type { PolicyProblemKind, PolicyStoreState } from "../shared/nats/policy-store.ts";
import type { MeshFacts } from "./facts.ts";
import {
  type DiagnosisRule,
  isWithoutNats,
  type RuleViolation,
  toSentence,
  violationIf,
} from "./rule.ts";

/** With three JetStream replicas, a majority survives the loss of one. */
const COPIES = 3;

/** The storage share that triggers a warning. It leaves time to act: policies need only a few hundred kilobytes. */
const MUCH_STORAGE = 0.8;

const MORE_STORAGE =
  "nats server report jetstream    # shows what uses the storage. Delete unused streams, or raise the account's limit or max_file_store in nats-server.conf";

/** Builds a check of the NATS policy store. The check finds nothing for other stores. */
function ofStore(
  find: (store: PolicyStoreState, facts: MeshFacts) => RuleViolation[] | undefined,
): DiagnosisRule["find"] {
  return (facts) => {
    const store = facts.server?.policyStore;
    return store && (store.kind === "nats" ? find(store, facts) : []);
  };
}

function troubled(
  { problem, problemKind }: PolicyStoreState,
  kinds: readonly PolicyProblemKind[],
  fix: string,
): RuleViolation[] {
  const isIt = problem !== "" && kinds.some((kind) => kind === problemKind);
  return violationIf(isIt, () => ({ subject: "policies", what: toSentence(problem), fix }));
}

function troubledBy(kind: PolicyProblemKind, fix: string): DiagnosisRule["find"] {
  return ofStore((store) => troubled(store, [kind], fix));
}

function leaderOf(policiesBucket: string): string {
  return policiesBucket.replace(/-policies$/, "-leader");
}

function permissionsFor(where: string): string {
  return `permissions { publish: { allow: ["$JS.API.>", "$KV.${where}.>", "$KV.${leaderOf(where)}.>", "$JS.FC.KV_${where}.>", "$JS.FC.*.*.KV_${where}.>"] } }    # in addition to weir.CLUSTER.>, for this user in nats-server.conf; then: nats-server --signal reload`;
}

export const POLICY_STORE_RULES: readonly DiagnosisRule[] = [
  {
    id: "jetstream-off",
    severity: "error",
    title: "JetStream is disabled, but the policy store needs it",
    why: "Policies cannot be changed, and a new replica starts without policies. Traffic continues under the last known policies.",
    raises: "policies-read-only",
    find: troubledBy(
      "no-jetstream",
      'jetstream { store_dir: "/var/lib/nats", sync_interval: always }    # in nats-server.conf of each NATS server, then restart the servers one at a time',
    ),
  },
  {
    id: "jetstream-no-quorum",
    severity: "error",
    title: "JetStream has lost its quorum, or its disk is full",
    why: "Policies cannot be changed. Traffic continues under the last known policies.",
    raises: "policies-read-only",
    find: troubledBy(
      "no-quorum",
      "nats server report jetstream    # needs a system account. Start the stopped NATS servers: two of three must be running and have free disk space",
    ),
  },
  {
    id: "jetstream-storage-full",
    severity: "error",
    title: "JetStream's storage is full (warning: more than 80 % used)",
    why: "While JetStream's storage is full, policies cannot be changed and the replicas cannot elect a leader.",
    raises: "policies-read-only",
    find: (facts, limit) => {
      const refused = troubledBy("storage-full", MORE_STORAGE)(facts, limit);
      if (refused === undefined || refused.length > 0) return refused;
      return (facts.natsServers ?? [])
        .filter(({ storageShare }) => storageShare > MUCH_STORAGE)
        .map(({ address, storageShare }) => ({
          subject: `NATS ${address}`,
          severity: "warning",
          what: `JetStream uses ${Math.round(storageShare * 100)} % of its storage.`,
          fix: MORE_STORAGE,
        }));
    },
  },
  {
    id: "policies-replaced",
    severity: "error",
    title: "The policy store was recreated, or lacks policies that the replicas still have",
    why: "Replicas keep their last known policies and reject changes until an operator chooses which policies to restore.",
    raises: "policies-read-only",
    find: troubledBy(
      "replaced",
      "weir restore --to-nats --server ADDRESS    # use the address of the replica for which `weir get` shows the correct resources",
    ),
  },
  {
    id: "policies-forbidden",
    severity: "error",
    title: "NATS denies permissions that the policy store needs",
    why: "Policies cannot be changed, and a new replica starts without policies.",
    raises: "policies-read-only",
    find: ofStore((store) => troubled(store, ["forbidden"], permissionsFor(store.where))),
  },
  {
    id: "policies-read-only",
    severity: "warning",
    title: "Policies cannot be changed although NATS is reachable (`weir check` reports an error)",
    why: "Policies and other resources cannot be changed. Traffic continues under the last known policies.",
    alarm: { forMs: 300_000, isPaused: isWithoutNats },
    find: ofStore((store, facts) => {
      // Skips a lost NATS connection, because the NATS rules report it.
      if (store.isWritable || isWithoutNats(facts)) return [];
      const fix = `nats stream info KV_${store.where}    # shows the state of the store; then run weir check again`;
      return troubled(store, ["other", "disconnected"], fix).map((one) => ({
        ...one,
        severity: "error",
      }));
    }),
  },
  {
    id: "policy-copies-few",
    severity: "warning",
    title: "The policy store has fewer than three copies, although there are three NATS servers",
    why: "If the NATS server that stores the policies is lost, the policy history is lost and policies cannot be changed.",
    find: ofStore(({ copies, where }) => {
      if (copies === undefined) return undefined;
      const { wanted, serverCount } = copies;
      return violationIf(wanted < COPIES && serverCount >= COPIES, () => ({
        subject: `policies in ${where}`,
        what: `${wanted} of ${serverCount} NATS servers ${wanted === 1 ? "keeps" : "keep"} a copy of the policies.`,
        fix: `nats stream edit KV_${where} --replicas=3    # and remove --policy-copies 1 from the control plane's flags`,
      }));
    }),
  },
  {
    id: "policy-copies-behind",
    severity: "warning",
    title: "A NATS server that stores policies is down or out of date",
    why: "If another NATS server fails, policies can no longer be changed.",
    find: ofStore(({ copies, where, problem }) => {
      if (copies === undefined) return undefined;
      const { wanted, current } = copies;
      return violationIf(problem === "" && current < wanted, () => ({
        subject: `policies in ${where}`,
        what: `${current} of ${wanted} copies of the policy store are up to date.`,
        fix: `nats stream info KV_${where}    # shows which NATS server is behind. Start that server or read its log`,
      }));
    }),
  },
  {
    id: "nats-sync-interval",
    severity: "warning",
    title: "NATS does not write policies to disk immediately",
    why: "By default, NATS flushes to disk every two minutes, so acknowledged changes can be lost if all machines lose power at the same time.",
    find: ({ natsServers, server }) => {
      if (server?.policyStore !== undefined && server.policyStore.kind !== "nats") return [];
      const asked = natsServers?.filter(({ hasJetStream }) => hasJetStream);
      if (asked === undefined || asked.length === 0) return undefined;
      return asked
        .filter(({ syncsAlways }) => !syncsAlways)
        .map(({ address, version, syncIntervalMs }) => ({
          subject: `NATS ${address}`,
          what: syncsNever(version, syncIntervalMs),
          fix: "jetstream { sync_interval: always }    # in nats-server.conf of each NATS server (2.10 or newer), then restart the servers one at a time",
        }));
    },
  },
];

function syncsNever(version: string, syncIntervalMs: number | undefined): string {
  return syncIntervalMs === undefined
    ? `nats-server ${version} does not report how often it writes to disk.`
    : `nats-server ${version} writes to disk every ${formatDuration(syncIntervalMs)}.`;
}
