import { type KubernetesObject, NAMESPACE_KIND } from "../../../shared/kubernetes/core/object.ts";
import { SERVICE_KIND } from "../../../shared/kubernetes/core/service-selector.ts";
import type { KubernetesApi } from "../../../shared/kubernetes/kubernetes-api-types.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import type { ServiceObject } from "../services/core/objects.ts";
import { type Admission, needsInjection, reviewPod } from "./core/admission.ts";
import type { InjectionOptions } from "./core/inject.ts";
import { LIMIT_RANGE_KIND, type LimitRange } from "./core/limit-range.ts";
import { annotatedService, type Pod, weirAnnotationOf } from "./core/pod.ts";
import { isServiceInferred, servicesOfPod } from "./core/selecting-service.ts";

/**
 * Retry delays for finding a pod's Service, which `kubectl apply` often creates just after the Deployment. Webhooks
 * time out after 10 s.
 */
const SERVICE_WAITS_MS = [250, 750, 1_000];

export interface AdmissionDependencies {
  readonly kubernetes: Pick<KubernetesApi, "get" | "list">;
  readonly clock: Clock;
  readonly log: Log;
}

/** Rejects the pod if its Services or its Namespace cannot be read; the pod's owner then retries. */
export async function admitPod(
  pod: Pod,
  injection: InjectionOptions & { readonly namespace: string },
  deps: AdmissionDependencies,
): Promise<Admission> {
  const { namespace } = injection;
  // A pod that names its service needs the Services only for warnings.
  const isWarned = annotatedService(pod) !== undefined;
  const mayServe = needsInjection(pod) && (isServiceInferred(pod) || isWarned);
  const services = mayServe
    ? await servicesFor(pod, namespace, deps).catch((error: Error) => (isWarned ? [] : error))
    : [];
  if (services instanceof Error) {
    const message = `the Services that select this pod cannot be read: ${services.message}`;
    return { allowed: false, status: { code: 503, message } };
  }
  const isChosen = (weirAnnotationOf(pod, "direct-access") ?? injection.directAccess) !== undefined;
  const namespaceObject =
    mayServe && !isChosen
      ? await deps.kubernetes
          .get<KubernetesObject>(NAMESPACE_KIND, { name: namespace })
          .catch((error: Error) => error)
      : undefined;
  if (namespaceObject instanceof Error) {
    const message = `the Pod Security level of this pod's namespace cannot be read: ${namespaceObject.message}`;
    return { allowed: false, status: { code: 503, message } };
  }
  const limitRanges = needsInjection(pod) ? await limitRangesOf(namespace, deps) : [];
  const admission = reviewPod(pod, { ...injection, services, limitRanges, namespaceObject });
  // Log the warnings, because users never see admission warnings sent to a ReplicaSet.
  const { name, generateName } = pod.metadata ?? {};
  for (const warning of admission.warnings ?? [])
    deps.log.warn({ pod: `${namespace}/${name ?? generateName}` }, warning);
  return admission;
}

/** Returns no LimitRanges on failure. At worst, the API server then rejects the pod with its own error. */
function limitRangesOf(
  namespace: string,
  { kubernetes, log }: AdmissionDependencies,
): Promise<LimitRange[]> {
  return kubernetes
    .list<LimitRange>(LIMIT_RANGE_KIND, { namespace })
    .catch(({ message }: Error) => {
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
    const services = await kubernetes.list<ServiceObject>(SERVICE_KIND, { namespace });
    const waitMs = SERVICE_WAITS_MS[tries];
    const isFound = !isServiceInferred(pod) || servicesOfPod(pod, services).length > 0;
    if (waitMs === undefined || isFound) return services;
    await pause(clock, waitMs);
  }
}
