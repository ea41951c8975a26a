/**
 * The fields of the Kubernetes API that direct traffic, and what Weir does with each. The replicas, the controller,
 * injection and the manual all read this table.
 */
import type { KubernetesObject } from "./object.ts";

export interface ServiceTrafficSpec {
  readonly clusterIP?: string;
  readonly sessionAffinity?: string;
  readonly sessionAffinityConfig?: { readonly clientIP?: { readonly timeoutSeconds?: number } };
  readonly internalTrafficPolicy?: string;
  readonly trafficDistribution?: string;
  readonly publishNotReadyAddresses?: boolean;
}

export type ServiceWithTraffic = KubernetesObject & { readonly spec?: ServiceTrafficSpec };

/** What a Service asks for beyond the defaults. */
export interface ServiceRouting {
  readonly affinitySeconds?: number;
  readonly isNodeLocal?: true;
  readonly hasHints?: true;
  readonly publishesUnready?: true;
}

export interface PodTrafficSpec {
  readonly hostNetwork?: boolean;
  readonly os?: { readonly name?: string } | null;
  readonly dnsPolicy?: string;
  readonly dnsConfig?: { readonly searches?: readonly string[] | null } | null;
}

export interface TrafficField {
  readonly kind: "Service" | "EndpointSlice" | "Pod";
  /** Paths below the object's `spec`, unless they begin with `metadata` or `status`. An EndpointSlice has no `spec`. */
  readonly fields: readonly string[];
  readonly outcome: "Kept" | "Left to Kubernetes" | "Refused";
  readonly effect: string;
  /** Reads a setting that reaches a pod's agent through a replica. @returns `undefined` for the default */
  readonly read?: (service: ServiceWithTraffic) => ServiceRouting | undefined;
  /** @returns why the pod cannot get an agent, or `undefined` */
  readonly refusal?: (spec: PodTrafficSpec, controlPlane: readonly string[]) => string | undefined;
}

const DEFAULT_AFFINITY_SECONDS = 10_800;

const TOPOLOGY_ANNOTATIONS = ["topology-mode", "topology-aware-hints"];

/** Wraps a setting of kube-proxy, which ignores headless Services. */
function proxied(
  read: (spec: ServiceTrafficSpec, service: KubernetesObject) => ServiceRouting | false,
) {
  return (service: ServiceWithTraffic): ServiceRouting | undefined => {
    const { spec = {} } = service;
    return (spec.clusterIP !== "None" && read(spec, service)) || undefined;
  };
}

export const TRAFFIC_FIELDS: readonly TrafficField[] = [
  {
    kind: "Service",
    fields: ["selector"],
    outcome: "Kept",
    effect:
      "Calls to a pod's other Services are left to Kubernetes, with a warning at injection. They arrive as plain calls.",
  },
  {
    kind: "Service",
    fields: ["ports.port", "ports.targetPort", "ports.name", "ports.appProtocol"],
    outcome: "Kept",
    effect:
      "A call to a port that the pods have not registered, such as `metrics`, is left to Kubernetes.",
  },
  {
    kind: "Service",
    fields: ["sessionAffinity", "sessionAffinityConfig"],
    outcome: "Kept",
    effect:
      "A caller stays at its pod, unless that pod accepts no connections. The policy `source_hash` takes precedence.",
    read: proxied(
      ({ sessionAffinity, sessionAffinityConfig: config }) =>
        sessionAffinity === "ClientIP" && {
          affinitySeconds: config?.clientIP?.timeoutSeconds ?? DEFAULT_AFFINITY_SECONDS,
        },
    ),
  },
  {
    kind: "Service",
    fields: ["internalTrafficPolicy"],
    outcome: "Kept",
    effect: "With `Local`, a call waits up to 30 s for a ready pod on its node.",
    read: proxied((spec) => spec.internalTrafficPolicy === "Local" && { isNodeLocal: true }),
  },
  {
    kind: "Service",
    fields: ["trafficDistribution"],
    outcome: "Kept",
    effect:
      "Calls follow the EndpointSlices' hints. They leave the zone or node when its pods fail.",
    read: proxied((spec) => Boolean(spec.trafficDistribution) && { hasHints: true }),
  },
  {
    kind: "Service",
    fields: TOPOLOGY_ANNOTATIONS.map((name) => `metadata.annotations.${name}`),
    outcome: "Kept",
    effect:
      "Calls follow the hints in the same way. Both annotations begin with `service.kubernetes.io/`.",
    read: proxied(
      (_, { metadata: { annotations } }) =>
        TOPOLOGY_ANNOTATIONS.some((name) =>
          /^auto$/i.test(annotations?.[`service.kubernetes.io/${name}`] ?? ""),
        ) && { hasHints: true },
    ),
  },
  {
    kind: "Service",
    fields: ["publishNotReadyAddresses"],
    outcome: "Kept",
    effect: "A pod that is not ready gets calls once its port is open.",
    read: ({ spec }) => (spec?.publishNotReadyAddresses ? { publishesUnready: true } : undefined),
  },
  {
    kind: "Service",
    fields: ["ipFamilies", "ipFamilyPolicy"],
    outcome: "Kept",
    effect: "Imports use the first family. A pod with an agent registers its primary address.",
  },
  {
    kind: "Service",
    fields: ["ports.protocol", "type", "externalName"],
    outcome: "Left to Kubernetes",
    effect: "UDP, SCTP and `ExternalName` stay outside the mesh, and the import reports them.",
  },
  {
    kind: "Service",
    fields: ["clusterIP", "clusterIPs"],
    outcome: "Left to Kubernetes",
    effect:
      "Calls to an address stay outside the mesh. Calls to the name of a headless Service are balanced if the pods have registered that port.",
  },
  {
    kind: "Service",
    fields: [
      "externalIPs",
      "externalTrafficPolicy",
      "ports.nodePort",
      "healthCheckNodePort",
      "allocateLoadBalancerNodePorts",
      "loadBalancerClass",
      "loadBalancerIP",
      "loadBalancerSourceRanges",
    ],
    outcome: "Left to Kubernetes",
    effect:
      "Traffic from outside the cluster arrives as [plain calls](../tasks/kubernetes.md#callers-without-an-agent).",
  },
  {
    kind: "EndpointSlice",
    fields: [
      "addressType",
      "ports",
      "endpoints.addresses",
      "endpoints.targetRef",
      "endpoints.conditions.ready",
      "endpoints.conditions.serving",
      "endpoints.conditions.terminating",
      "endpoints.nodeName",
      "endpoints.zone",
    ],
    outcome: "Kept",
    effect: "See [Imported Services](#imported-services).",
  },
  {
    kind: "EndpointSlice",
    fields: ["endpoints.hints.forNodes", "endpoints.hints.forZones"],
    outcome: "Kept",
    effect: "As in kube-proxy, hints count only while every ready endpoint has one.",
  },
  {
    kind: "Pod",
    fields: [
      "containers",
      "initContainers",
      "readinessGates",
      "status.conditions",
      "status.containerStatuses",
      "status.initContainerStatuses",
    ],
    outcome: "Kept",
    effect:
      "They decide the instance's [readiness](../tasks/kubernetes.md#readiness), also on a lost node.",
  },
  {
    kind: "Pod",
    fields: ["metadata.deletionTimestamp", "terminationGracePeriodSeconds"],
    outcome: "Kept",
    effect: "A deleted pod is [drained](../tasks/kubernetes.md#pod-startup-and-shutdown).",
  },
  {
    kind: "Pod",
    fields: ["nodeName", "status.podIP", "status.podIPs"],
    outcome: "Kept",
    effect: "The node and its zone label decide which calls are local.",
  },
  {
    kind: "Pod",
    fields: ["hostAliases"],
    outcome: "Kept",
    effect:
      "An alias takes precedence over a service. Injection refuses one that is also an upstream.",
  },
  {
    kind: "Pod",
    fields: ["dnsPolicy", "dnsConfig"],
    outcome: "Kept",
    effect: "Injection refuses a pod that cannot resolve the control plane's name.",
    refusal: ({ dnsPolicy, dnsConfig }, controlPlane) => {
      const [address] = controlPlane;
      if (!controlPlane.every((one) => /\.svc:\d+$/.test(one))) return undefined;
      if (dnsPolicy === "Default")
        return `with dnsPolicy: Default, its agent cannot resolve ${address}; use ClusterFirst, or give the control plane's IP address`;
      return dnsPolicy === "None" && !dnsConfig?.searches?.length
        ? `with dnsPolicy: None and no search list, its agent cannot resolve ${address}; pass --cluster-domain`
        : undefined;
    },
  },
  {
    kind: "Pod",
    fields: ["hostname", "subdomain", "hostnameOverride", "setHostnameAsFQDN"],
    outcome: "Left to Kubernetes",
    effect: "Calls to a pod's own name or `hostPort` stay outside the mesh.",
  },
  {
    kind: "Pod",
    fields: ["hostNetwork"],
    outcome: "Refused",
    effect: "Every program on the node could call through the agent.",
    refusal: ({ hostNetwork }) =>
      hostNetwork
        ? "with hostNetwork, every program on the node could call through its agent"
        : undefined,
  },
  {
    kind: "Pod",
    fields: ["os"],
    outcome: "Refused",
    effect: "The agent does not run in Windows pods.",
    refusal: ({ os }) =>
      os?.name === "windows" ? "the agent's image runs only on Linux" : undefined,
  },
];

export function routingOf(service: ServiceWithTraffic): ServiceRouting {
  return Object.assign({}, ...TRAFFIC_FIELDS.map(({ read }) => read?.(service)));
}

/** Names the settings of a Service that a pod's agent can learn only from a replica. */
export function relayedSettings(service: ServiceWithTraffic): string[] {
  return TRAFFIC_FIELDS.flatMap(({ read, fields }) => (read?.(service) ? (fields[0] ?? []) : []));
}

export function whyPodRefused(
  spec: PodTrafficSpec,
  controlPlane: readonly string[],
): string | undefined {
  return TRAFFIC_FIELDS.map(({ refusal }) => refusal?.(spec, controlPlane)).find(Boolean);
}
