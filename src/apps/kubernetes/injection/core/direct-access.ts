import {
  DIRECT_ACCESS_MODES,
  type DirectAccessMode,
} from "../../../../shared/core/direct-access.ts";
import type { KubernetesObject } from "../../../../shared/kubernetes/core/object.ts";
import { isCaptured, type Pod, weirAnnotationOf } from "./pod.ts";
import type { PodControlPlaneConfig } from "./pod-access.ts";
import { injectionError } from "./pod-instance.ts";

const ENFORCED_LEVEL_LABEL = "pod-security.kubernetes.io/enforce";

export interface DirectAccessOptions extends PodControlPlaneConfig {
  /** The mode for pods without the annotation `weir.mesh/direct-access`. */
  readonly directAccess?: DirectAccessMode | undefined;
  /** The pod's Namespace, if it is known. */
  readonly namespaceObject?: KubernetesObject | undefined;
}

export interface DirectAccessPlan {
  /** `undefined` in a mesh without identities, which refuses no caller. */
  readonly mode: DirectAccessMode | undefined;
  /** Which of the kubelet's requests to the service's ports go through the agent. */
  readonly forwards: "nothing" | "probes" | "probes and hooks";
}

/**
 * Decides whether an init container redirects the ports of a pod's service to its agent.
 * @param hasInboundPorts whether the agent has a fixed listener for each of those ports
 * @throws MeshError INVALID_ARGUMENT
 */
export function planDirectAccess(
  pod: Pod,
  options: DirectAccessOptions,
  hasInboundPorts: boolean,
  warn: (text: string) => void,
): DirectAccessPlan {
  const annotated = annotatedMode(pod);
  const given = annotated ?? options.directAccess;
  if (given === "open" || given === "firewalled") return { mode: given, forwards: "nothing" };
  if (given === undefined && options.pin === undefined && !isCaptured(pod))
    return { mode: undefined, forwards: "nothing" };
  if (!hasInboundPorts) {
    const why = "weir.mesh/instance sets `inbound`";
    if (annotated !== undefined)
      throw injectionError(`its ports cannot be blocked, because ${why}`);
    warn(`its ports stay open to every pod, because ${why}`);
    return { mode: "open", forwards: "nothing" };
  }
  // With capture, the pod has the init container anyway.
  const obstacle = given === undefined && !isCaptured(pod) ? whyForbidden(options) : undefined;
  if (obstacle === undefined) return { mode: "blocked", forwards: "probes and hooks" };
  warn(
    `other pods can bypass its agent, because ${obstacle}; let the application listen only on 127.0.0.1, or close its ports with a NetworkPolicy and set weir.mesh/direct-access: firewalled`,
  );
  // The kubelet cannot reach an application that follows the first advice.
  return { mode: "open", forwards: "probes" };
}

function annotatedMode(pod: Pod): DirectAccessMode | undefined {
  const text = weirAnnotationOf(pod, "direct-access");
  const mode = DIRECT_ACCESS_MODES.find((one) => one === text);
  if (text !== undefined && mode === undefined)
    throw injectionError(
      `weir.mesh/direct-access must be one of ${DIRECT_ACCESS_MODES.join(", ")}`,
    );
  return mode;
}

/** Returns why the cluster would reject a pod with the init container. */
function whyForbidden({ namespaceObject, podUser }: DirectAccessOptions): string | undefined {
  const level = namespaceObject?.metadata.labels?.[ENFORCED_LEVEL_LABEL];
  if (level === "baseline" || level === "restricted")
    return `the Pod Security level ${level} forbids NET_ADMIN`;
  return podUser === 0 ? "a cluster that assigns user IDs forbids NET_ADMIN" : undefined;
}
