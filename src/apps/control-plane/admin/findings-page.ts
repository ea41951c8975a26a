import type { Diagnosis, DiagnosisQuestion, Finding } from "../../../api/finding.ts";
import { FINDING_RULES } from "../../../diagnosis/catalogue.ts";
import type { MeshFacts, ServiceFacts } from "../../../diagnosis/facts.ts";
import { causesFirst } from "../../../diagnosis/incidents/ordering.ts";
import { factsOfNamespace } from "../../../diagnosis/namespace-facts.ts";
import {
  applyRule,
  type DiagnosisRule,
  evaluateDiagnosisRules,
  type RuleViolation,
} from "../../../diagnosis/rule.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { ReplicaFacts } from "./mesh-facts.ts";

/** How long the page's findings are cached, because computing them reads every instance. */
const SHARED_MS = 5_000;

/** The costs of collecting one instance's facts and of applying a rule to them, relative to a typical item of `EventLoopPacer`. */
const INSTANCE_FACTS_COST = 0.25;
const INSTANCE_COST = 0.1;

/** Applies every rule to a replica's facts, and orders the findings by incident. */
export async function diagnoseMesh(
  all: ReplicaFacts,
  question?: DiagnosisQuestion,
): Promise<Diagnosis> {
  const pace = new EventLoopPacer();
  // Evaluates the expensive getters in advance, yielding to the event loop, so that the rules run quickly.
  const cost = ({ instanceCount }: ServiceFacts): number => 1 + instanceCount * INSTANCE_FACTS_COST;
  await pace.each(all.services, ({ instances }) => instances, cost);
  await pace.each(all.services, ({ callers }) => callers, cost);
  await pace.each([all], ({ callerSupport }) => callerSupport, all.services.length);
  const facts = question === undefined ? all : asAsked(all, question);
  const { services = [], agents = [] } = facts;
  // Many rules examine every instance, so with many instances the check yields to the event loop between rules.
  const instanceCount = services.reduce((sum, service) => sum + service.instanceCount, 0);
  const results = new Map<DiagnosisRule, readonly RuleViolation[] | undefined>();
  await pace.each(
    FINDING_RULES,
    (rule) => results.set(rule, applyRule(rule, facts)),
    (services.length + instanceCount) * INSTANCE_COST,
  );
  const { findings, ...rules } = evaluateDiagnosisRules<MeshFacts>(FINDING_RULES, facts, (rule) =>
    results.get(rule),
  );
  return {
    ...rules,
    findings: causesFirst(findings, facts),
    serviceCount: services.length,
    instanceCount,
    agentCount: agents.length,
  };
}

function asAsked(facts: MeshFacts, question: DiagnosisQuestion): MeshFacts {
  const { namespace, clientVersion } = question;
  return {
    ...(namespace === "" ? facts : factsOfNamespace(facts, namespace)),
    cliVersion: clientVersion || facts.cliVersion,
  };
}

export function findingsPage(
  diagnose: () => Promise<Diagnosis>,
  clock: Clock,
): () => Promise<readonly Finding[]> {
  let last: { readonly atMs: number; readonly diagnosis: Promise<Diagnosis> } | undefined;
  return async () => {
    const nowMs = clock.nowMs();
    if (last === undefined || nowMs - last.atMs > SHARED_MS)
      last = { atMs: nowMs, diagnosis: diagnose() };
    return (await last.diagnosis).findings;
  };
}
