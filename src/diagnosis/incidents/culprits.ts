/** Narrows the problem of one service down to some of its instances, or to one version. */

import { MIN_FAILURES } from "../../telemetry/core/health/failure-evidence.ts";
import {
  keepsGoingWrong,
  NEARLY_ALL,
  SECOND_HAND_RATIO,
  shareOf,
  standsOut,
  staysEjected,
  sumOf,
  works,
} from "./comparison.ts";
import type { InstanceEvidence, ServiceEvidence } from "./evidence.ts";

/** A process is often slow while it warms up, so delays that began this soon after its start prove nothing. */
const WARM_UP_MS = 10_000;

export interface Culprits {
  readonly instances: readonly InstanceEvidence[];
  readonly symptom: "failed" | "delayed";
  /** Whether the service's other instances are known to do better. */
  readonly isNarrow: boolean;
  readonly doOthersWork: boolean;
  /** Whether callers have used only one instance of the service. */
  readonly isAlone: boolean;
  /** Set if the instances share a version that no better instance has. */
  readonly version?: string | undefined;
}

export function findCulprits(service: ServiceEvidence): Culprits | undefined {
  return culpritsBy("failed", service) ?? culpritsBy("delayed", service);
}

function culpritsBy(symptom: Culprits["symptom"], service: ServiceEvidence): Culprits | undefined {
  const affected = service.instances.filter((one) => one.id !== "" && hasSymptom(symptom, one));
  if (affected.length === 0) return undefined;
  const countsOf = (some: readonly InstanceEvidence[]) => sumOf(some.map((one) => one[symptom]));
  const without = (some: readonly InstanceEvidence[]) =>
    service.instances.filter((one) => !some.includes(one));
  const doOthersWork =
    standsOut(countsOf(affected), countsOf(without(affected))) ||
    (affected.every(staysEjected) && works(countsOf(without(affected))));
  const worst = affected.filter((one) => shareOf(one[symptom]) >= NEARLY_ALL);
  const isWorst =
    !doOthersWork && standsOut(countsOf(worst), countsOf(without(worst)), SECOND_HAND_RATIO);
  const instances = isWorst ? worst : affected;
  const [version, ...more] = new Set(instances.map((one) => one.version));
  const isAlone = service.instances.filter(({ id }) => id !== "").length === 1;
  const isNarrow = doOthersWork || isWorst;
  const better = without(instances).filter(
    (one) => one.id !== "" && one[symptom].total >= MIN_FAILURES,
  );
  const isOfVersion =
    isNarrow &&
    more.length === 0 &&
    better.length > 0 &&
    better.every((one) => one.version !== version);
  return {
    instances,
    symptom,
    isAlone,
    isNarrow,
    doOthersWork,
    version: (isOfVersion && version) || undefined,
  };
}

function hasSymptom(symptom: Culprits["symptom"], instance: InstanceEvidence): boolean {
  const { ageMs, ejection, [symptom]: streak } = instance;
  // Evidence from before the instance's start is about an earlier process with the same id.
  if (symptom === "delayed")
    return keepsGoingWrong(streak) && streak.sinceFirstMs < ageMs - WARM_UP_MS;
  const isEjected = staysEjected(instance) && (ejection?.sinceLastMs ?? 0) < ageMs;
  return isEjected || (keepsGoingWrong(streak) && streak.sinceLastMs < ageMs);
}

/** A status or a gRPC code has crossed the network, so the network and the machine work. */
export function isErrorResponse(cause: string): boolean {
  return /^(\d+|[A-Z_]+|server error)$/.test(cause);
}
