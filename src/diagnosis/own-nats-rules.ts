import type { MeshFacts } from "./facts.ts";
import { NATS_RULES } from "./nats-rules.ts";
import { type DiagnosisRule, toSentence, violationIf, weirCommand } from "./rule.ts";

/** Rules whose default advice refers to NATS flags and files, which do not apply if replicas run NATS themselves. */
const ABOUT_NATS = new Set([
  ...NATS_RULES.map(({ id }) => id),
  ...["jetstream-off", "jetstream-no-quorum", "policies-forbidden", "policies-read-only"],
  ...["policy-copies-few", "policy-copies-behind", "cluster-isolated"],
]);

export function runsOwnNats({ cluster }: Pick<MeshFacts, "cluster">): boolean {
  return cluster?.redundancy !== undefined;
}

function ownFix(id: string, facts: MeshFacts): string | undefined {
  const [fault] = facts.cluster?.redundancy?.faults ?? [];
  if (fault !== undefined && (ABOUT_NATS.has(id) || id === "cluster-alone" || id === "member-dead"))
    return fault.fix;
  if (id === "cluster-alone")
    return `${weirCommand(facts, "token create --role replica --uses 2")}    # then, on two more machines: WEIR_JOIN=TOKEN weir server`;
  if (id === "jetstream-storage-full")
    return "df -h STATE_DIR    # on each replica's machine. NATS needs up to 512 MB in the state directory";
  if (!ABOUT_NATS.has(id)) return undefined;
  return `${weirCommand(facts, "members")}    # names unreachable ports, and reports the errors of each replica's NATS server`;
}

export function withOwnNatsAdvice(rule: DiagnosisRule): DiagnosisRule {
  return {
    ...rule,
    find: (facts, limit) => {
      const found = rule.find(facts, limit);
      const fix = runsOwnNats(facts) ? ownFix(rule.id, facts) : undefined;
      return fix === undefined ? found : found?.map((one) => ({ ...one, fix }));
    },
  };
}

export const OWN_NATS_RULES: readonly DiagnosisRule[] = [
  {
    id: "replica-check-failed",
    severity: "warning",
    title:
      "A direct check between replicas found an unreachable port, a missing address or a failed NATS server",
    why: "The affected replica does not count towards the number of failures that the cluster tolerates.",
    find: ({ cluster }) =>
      cluster &&
      (cluster.redundancy?.faults ?? []).map(({ replicaId, description, fix }) => ({
        subject: `replica ${replicaId}`,
        what: toSentence(description),
        fix,
      })),
  },
  {
    id: "cluster-not-redundant",
    severity: "warning",
    title: "A cluster that runs its own NATS would not survive the loss of a machine",
    why: "If NATS loses its quorum, resources cannot be changed and new agents or replicas cannot join.",
    find: (facts) => {
      if (facts.cluster === undefined) return undefined;
      const { name, members, redundancy } = facts.cluster;
      const [fault] = redundancy?.faults ?? [];
      // Skips a cluster with only one replica, because the `cluster-alone` rule reports that case.
      return violationIf(members.length > 1 && redundancy?.survivesLoss === false, () => ({
        subject: `cluster ${name}`,
        what: toSentence(fault?.description ?? redundancy?.reason ?? ""),
        fix:
          fault?.fix ??
          `${weirCommand(facts, "members")}    # reports whether the cluster would survive the loss of a machine`,
      }));
    },
  },
];
