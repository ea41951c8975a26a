import type { PolicedPod } from "../../../../../shared/kubernetes/core/network-policy.ts";
import {
  AGENT_CONTAINER,
  INBOUND_PORT_PREFIX,
  type RunningPod,
  readinessOfPod,
  SERVICE_ANNOTATION,
} from "../../../../../shared/kubernetes/core/pod-readiness.ts";
import {
  type ServiceSelector,
  WHILE_SELECTED_ANNOTATION,
} from "../../../../../shared/kubernetes/core/service-selector.ts";
import {
  routingOf,
  type ServiceRouting,
  type ServiceWithTraffic,
} from "../../../../../shared/kubernetes/core/traffic-fields.ts";
import { holderOfPod } from "../enrolment/names.ts";

/** What a replica caches of a pod with an agent. */
export interface KnownPod extends PolicedPod {
  readonly holder: string;
  readonly uid: string;
  readonly namespace: string;
  readonly node: string;
  readonly ip: string;
  readonly readiness: ReturnType<typeof readinessOfPod>;
  /** The service that the pod registers; `""` for none. */
  readonly service: string;
  readonly whileSelected: string | undefined;
}

interface ServicePort {
  readonly port: number;
  readonly targetPort?: number | string;
  readonly protocol?: string;
}

export interface KnownService extends ServiceSelector {
  readonly routing: ServiceRouting;
  readonly isHeadless: boolean;
  readonly ports: readonly ServicePort[];
}

export function knownPod(pod: RunningPod): KnownPod {
  const { namespace = "", uid = "", labels = {}, annotations = {} } = pod.metadata;
  const {
    serviceAccountName = "default",
    nodeName = "",
    containers,
    initContainers = [],
  } = pod.spec;
  // Kubernetes resolves a name to the first TCP port that has it, and looks at sidecars last.
  const ports = [...containers, ...initContainers]
    .flatMap((one) => one.ports ?? [])
    .filter(({ protocol = "TCP" }) => protocol === "TCP")
    .reverse();
  const agent = initContainers.find(({ name }) => name === AGENT_CONTAINER);
  return {
    holder: holderOfPod(`${namespace}/${serviceAccountName}`, uid),
    uid,
    namespace,
    labels,
    node: nodeName,
    ip: pod.status?.podIP ?? "",
    readiness: readinessOfPod(pod),
    service: annotations[SERVICE_ANNOTATION] ?? "",
    whileSelected: annotations[WHILE_SELECTED_ANNOTATION],
    isAgentReady:
      pod.status?.initContainerStatuses?.some(
        ({ name, ready }) => name === AGENT_CONTAINER && ready,
      ) === true,
    namedPorts: new Map(ports.map(({ name = "", containerPort }) => [name, containerPort])),
    inbound: (agent?.ports ?? []).flatMap(({ name = "", containerPort: port }) => {
      const applicationPort = Number(name.slice(INBOUND_PORT_PREFIX.length));
      return name.startsWith(INBOUND_PORT_PREFIX) && applicationPort
        ? { applicationPort, port }
        : [];
    }),
  };
}

export function knownService(
  service: ServiceWithTraffic & {
    readonly spec?: ServiceSelector & { readonly ports?: readonly ServicePort[] };
  },
): KnownService {
  const { type, selector, clusterIP, ports = [] } = service.spec ?? {};
  return {
    type,
    selector,
    routing: routingOf(service),
    isHeadless: clusterIP === "None",
    ports: ports.filter(({ protocol = "TCP" }) => protocol === "TCP"),
  };
}
