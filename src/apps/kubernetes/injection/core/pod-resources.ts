import { parseQuantity } from "./limit-range.ts";
import { applicationContainersOf, type ContainerResources, type Pod } from "./pod.ts";

/** The agent's default resources. There is no CPU limit, because throttling a proxy delays every request. */
const USUAL = { requests: { cpu: "50m", memory: "96Mi" }, limits: { memory: "512Mi" } };

/** CPU limits in millicores, for pods that need a limit. Below `least`, an agent takes minutes to start. */
const CPU_LIMIT = { least: 100, most: 500, guaranteed: 250 };

const GUARANTEED_MEMORY = "256Mi";

/**
 * Returns the agent's default resources for a pod. Quotas and QoS classes may require a CPU limit on every container,
 * or requests equal to limits. If the pod has these properties, the agent gets them too.
 */
export function agentResources(pod: Pod): ContainerResources {
  // If the pod has pod-level resources, the agent gets none: container requests must fit within the pod's.
  if (pod.spec.resources?.requests ?? pod.spec.resources?.limits) return {};
  const all = applicationContainersOf(pod).map(({ resources }) => resources ?? {});
  const limits = all.map(({ limits: own }) => milliOf(own?.["cpu"]));
  if (!limits.every((limit) => limit > 0)) return USUAL;
  // Do not exceed the largest CPU limit of the pod's containers, so that the agent also fits any LimitRange.
  const cpuOf = (most: number): string =>
    `${Math.max(CPU_LIMIT.least, Math.min(most, Math.max(...limits)))}m`;
  if (!all.every(isGuaranteed))
    return { ...USUAL, limits: { ...USUAL.limits, cpu: cpuOf(CPU_LIMIT.most) } };
  const both = { cpu: cpuOf(CPU_LIMIT.guaranteed), memory: GUARANTEED_MEMORY };
  return { requests: both, limits: both };
}

/** Whether a container qualifies for the Guaranteed QoS class. A missing request defaults to the limit. */
function isGuaranteed({ requests, limits }: ContainerResources): boolean {
  const { cpu, memory } = { ...limits, ...requests };
  const hasSameMemory = memory !== undefined && `${memory}` === `${limits?.["memory"]}`;
  return hasSameMemory && milliOf(cpu) === milliOf(limits?.["cpu"]);
}

function milliOf(quantity: string | number = 0): number {
  return Math.round(parseQuantity(quantity) * 1_000);
}
