import { SERVICE } from "../../../core/kubernetes/service-selector.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { KubernetesApi } from "../../../ports/kubernetes-api.ts";
import type { Log } from "../../../ports/log.ts";
import { pause } from "../../../timing/pause.ts";
import type { ServiceObject } from "../services/core/objects.ts";
import { type Admission, admit, lacksAgent } from "./core/admission.ts";
import type { Injection } from "./core/inject.ts";
import { LIMIT_RANGE, type LimitRange } from "./core/limit-range.ts";
import type { Pod } from "./core/pod.ts";
import { servicesOfPod, takesServiceFromCluster } from "./core/selecting-service.ts";

/** `kubectl apply` often makes a Deployment a moment before its Service. The API server waits 10 s for a webhook. */
const SERVICE_WAITS_MS = [250, 750, 1_000];

export interface AdmissionDependencies {
  readonly kubernetes: Pick<KubernetesApi, "list">;
  readonly clock: Clock;
  readonly log: Log;
}

/** Decides about a new pod of that namespace. While its Services cannot be read, it is refused, and its owner tries again. */
export async function admitPod(
  pod: Pod,
  injection: Injection & { readonly namespace: string },
  deps: AdmissionDependencies,
): Promise<Admission> {
  const { namespace } = injection;
  const needsServices = lacksAgent(pod) && takesServiceFromCluster(pod);
  const services = needsServices
    ? await servicesFor(pod, namespace, deps).catch((error: Error) => error)
    : [];
  if (services instanceof Error) {
    const message = `the Services that select this pod cannot be read: ${services.message}`;
    return { allowed: false, status: { code: 503, message } };
  }
  const limitRanges = lacksAgent(pod) ? await limitRangesOf(namespace, deps) : [];
  const admission = admit(pod, { ...injection, services, limitRanges });
  // The warnings that a ReplicaSet gets are shown nowhere.
  const { name, generateName } = pod.metadata ?? {};
  for (const warning of admission.warnings ?? [])
    deps.log.warn({ pod: `${namespace}/${name ?? generateName}` }, warning);
  return admission;
}

/** Without them, the API server refuses at worst a pod that it names. */
function limitRangesOf(
  namespace: string,
  { kubernetes, log }: AdmissionDependencies,
): Promise<LimitRange[]> {
  return kubernetes.list<LimitRange>(LIMIT_RANGE, { namespace }).catch(({ message }: Error) => {
    log.warn({ namespace }, `the agent's resources may not fit a LimitRange: ${message}`);
    return [];
  });
}

async function servicesFor(
  pod: Pod,
  namespace: string,
  { kubernetes, clock }: AdmissionDependencies,
): Promise<ServiceObject[]> {
  for (let tries = 0; ; tries++) {
    const services = await kubernetes.list<ServiceObject>(SERVICE, { namespace });
    const waitMs = SERVICE_WAITS_MS[tries];
    if (waitMs === undefined || servicesOfPod(pod, services).length > 0) return services;
    await pause(clock, waitMs);
  }
}
