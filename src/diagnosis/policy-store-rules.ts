import { formatDuration } from "../core/model/duration-text.ts";
import type { PolicyProblemKind, PolicyStoreState } from "../ports/policy-store.ts";
import type { MeshFacts } from "./facts.ts";
import { type Found, isWithoutNats, onlyIf, type Rule, sentence } from "./rule.ts";

/** Three copies keep a majority when one is lost. */
const COPIES = 3;

/** Leaves time to act: policies take a few hundred kilobytes. */
const MUCH_STORAGE = 0.8;

const MORE_STORAGE =
  "nats server report jetstream    # shows what uses the storage; delete streams that are not needed, or raise max_file_store in nats-server.conf, or the account's limit";

/** A rule about policies in NATS; it finds nothing for other stores. */
function ofStore(
  find: (store: PolicyStoreState, facts: MeshFacts) => Found[] | undefined,
): Rule["find"] {
  return (facts) => {
    const store = facts.server?.policyStore;
    return store && (store.kind === "nats" ? find(store, facts) : []);
  };
}

function troubled(
  { problem, problemKind }: PolicyStoreState,
  kinds: readonly PolicyProblemKind[],
  fix: string,
): Found[] {
  const isIt = problem !== "" && kinds.some((kind) => kind === problemKind);
  return onlyIf(isIt, () => ({ subject: "policies", what: sentence(problem), fix }));
}

function troubledBy(kind: PolicyProblemKind, fix: string): Rule["find"] {
  return ofStore((store) => troubled(store, [kind], fix));
}

/** The bucket of the leader lease, named after that of the policies. */
function leaderOf(policiesBucket: string): string {
  return policiesBucket.replace(/-policies$/, "-leader");
}

function permissionsFor(where: string): string {
  return `permissions { publish: { allow: ["$JS.API.>", "$KV.${where}.>", "$KV.${leaderOf(where)}.>", "$JS.FC.KV_${where}.>", "$JS.FC.*.*.KV_${where}.>"] } }    # in addition to weir.CLUSTER.>, for this user in nats-server.conf; then: nats-server --signal reload`;
}

export const POLICY_STORE_RULES: readonly Rule[] = [
  {
    id: "jetstream-off",
    severity: "error",
    title: "JetStream is disabled, but policies are stored in it",
    why: "Requests continue with the policies that each replica knows, but no policy can be changed, and a new replica starts without any.",
    raises: "policies-read-only",
    find: troubledBy(
      "no-jetstream",
      'jetstream { store_dir: "/var/lib/nats", sync_interval: always }    # in nats-server.conf of each server; then restart them one by one',
    ),
  },
  {
    id: "jetstream-no-quorum",
    severity: "error",
    title: "JetStream has no majority of its servers, or a full disk",
    why: "Requests continue with the policies that each replica knows, but no policy can be changed.",
    raises: "policies-read-only",
    find: troubledBy(
      "no-quorum",
      "nats server report jetstream    # needs a system account; start the missing servers: two of three must be up, and their disks must have room",
    ),
  },
  {
    id: "jetstream-storage-full",
    severity: "error",
    title: "JetStream's storage is used up (warning: more than 80 % of it)",
    why: "Without storage, no policy can be changed, and no replica leads.",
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
    title: "The policy store was recreated, or lacks policies that replicas know",
    why: "Replicas keep the policies that they know, and refuse changes until an operator decides which ones are right.",
    raises: "policies-read-only",
    find: troubledBy(
      "replaced",
      "weir restore --to-nats --server ADDRESS    # the address of the replica whose `weir get` is right",
    ),
  },
  {
    id: "policies-forbidden",
    severity: "error",
    title: "NATS denies permissions that the policy store needs",
    why: "No policy can be changed, and a new replica starts without any.",
    raises: "policies-read-only",
    find: ofStore((store) => troubled(store, ["forbidden"], permissionsFor(store.where))),
  },
  {
    id: "policies-read-only",
    severity: "warning",
    title: "Policies cannot be changed, although NATS answers (fails a check)",
    why: "Requests continue with the policies that each replica knows, but no policy or other resource can be changed.",
    alarm: { forMs: 300_000, isPaused: isWithoutNats },
    find: ofStore((store, facts) => {
      // The NATS rules report a lost connection.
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
    title: "Policies have fewer than three copies, although there are three NATS servers",
    why: "If the server that stores them is lost, their history is lost too, and no policy can be changed.",
    find: ofStore(({ copies, where }) => {
      if (copies === undefined) return undefined;
      const { wanted, serverCount } = copies;
      return onlyIf(wanted < COPIES && serverCount >= COPIES, () => ({
        subject: `policies in ${where}`,
        what: `${wanted} of ${serverCount} NATS servers ${wanted === 1 ? "keeps" : "keep"} them.`,
        fix: `nats stream edit KV_${where} --replicas=3    # and remove --policy-copies 1 from the control plane's flags`,
      }));
    }),
  },
  {
    id: "policy-copies-behind",
    severity: "warning",
    title: "A NATS server that stores policies is down or out of date",
    why: "After one more failure, policies cannot be changed.",
    find: ofStore(({ copies, where, problem }) => {
      if (copies === undefined) return undefined;
      const { wanted, current } = copies;
      return onlyIf(problem === "" && current < wanted, () => ({
        subject: `policies in ${where}`,
        what: `${current} of ${wanted} copies are up to date.`,
        fix: `nats stream info KV_${where}    # shows which server it is; start it, or read its log`,
      }));
    }),
  },
  {
    id: "nats-sync-interval",
    severity: "warning",
    title: "NATS does not write policies to disk immediately",
    why: "If all machines lose power together, confirmed changes are lost: by default, NATS writes to disk every two minutes.",
    find: ({ natsServers, server }) => {
      if (server?.policyStore !== undefined && server.policyStore.kind !== "nats") return [];
      const asked = natsServers?.filter(({ hasJetStream }) => hasJetStream);
      if (asked === undefined || asked.length === 0) return undefined;
      return asked
        .filter(({ syncsAlways }) => !syncsAlways)
        .map(({ address, version, syncIntervalMs }) => ({
          subject: `NATS ${address}`,
          what: syncsNever(version, syncIntervalMs),
          fix: "jetstream { sync_interval: always }    # in nats-server.conf of each server (2.10 or newer); then restart them one by one",
        }));
    },
  },
];

function syncsNever(version: string, syncIntervalMs: number | undefined): string {
  return syncIntervalMs === undefined
    ? `nats-server ${version} does not say how often it writes to disk.`
    : `nats-server ${version} writes to disk every ${formatDuration(syncIntervalMs)}.`;
}
