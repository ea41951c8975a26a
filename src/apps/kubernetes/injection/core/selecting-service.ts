import {
  selectsPod,
  WHILE_SELECTED_ANNOTATION,
} from "../../../../shared/kubernetes/core/service-selector.ts";
import { relayedSettings } from "../../../../shared/kubernetes/core/traffic-fields.ts";
import { declaredProtocol } from "../../services/core/imported-instance.ts";
import { isTcp, type KubernetesPort, type ServiceObject } from "../../services/core/objects.ts";
import {
  annotatedService,
  applicationContainersOf,
  type Pod,
  portNumber,
  weirAnnotationOf,
} from "./pod.ts";

/** Matches the names of metrics ports, which scrapers call directly at the pod's address. */
const METRICS_PORT = /(^|-)metrics$/;

/** Whether a pod's service is inferred from Kubernetes Services: the pod has no service annotation and is not a job. */
export function isServiceInferred(pod: Pod): boolean {
  const { restartPolicy = "Always" } = pod.spec;
  return weirAnnotationOf(pod, "service") === undefined && restartPolicy === "Always";
}

/** Returns the Services that select a pod, preferring non-headless ones. @param services the Services in its namespace */
export function servicesOfPod(pod: Pod, services: readonly ServiceObject[]): ServiceObject[] {
  const labels = pod.metadata?.labels ?? {};
  const selecting = services.filter(({ spec = {} }) => selectsPod(spec, labels));
  const withAddress = selecting.filter(({ spec }) => spec?.clusterIP !== "None");
  return withAddress.length > 0 ? withAddress : selecting;
}

/**
 * Derives the annotations that register a pod as the Service that selects it. Returns none if the choice is ambiguous,
 * because a wrong guess would break working calls; callers then go through Kubernetes.
 */
export function annotationsFromService(
  pod: Pod,
  services: readonly ServiceObject[],
  hasIdentity: boolean,
  warn: (text: string) => void,
): Record<string, string> {
  const [service, ...others] = isServiceInferred(pod) ? servicesOfPod(pod, services) : [];
  if (service === undefined) return {};
  const { name } = service.metadata;
  const unregistered = (why: string): Record<string, string> => {
    warn(`it only calls others, because ${why}`);
    return {};
  };
  if (others.length > 0)
    return unregistered(
      `the Services ${[service, ...others].map(({ metadata }) => metadata.name).join(", ")} select it; name one in the annotation weir.mesh/service`,
    );
  const lost = hasIdentity ? undefined : whyNotFollowed(service);
  if (lost !== undefined) return unregistered(lost);
  const named = { "weir.mesh/service": name, [WHILE_SELECTED_ANNOTATION]: "true" };
  if (weirAnnotationOf(pod, "port") !== undefined) return named;
  const [port, ...more] = (service.spec?.ports ?? []).filter(
    (one) => isTcp(one) && !METRICS_PORT.test(one.name ?? ""),
  );
  const target = port && targetOf(pod, port);
  if (target === undefined || more.length > 0)
    return unregistered(
      `the Service ${name} does not lead to exactly one of its TCP ports; name them in the annotation weir.mesh/port`,
    );
  const protocol = weirAnnotationOf(pod, "protocol") ?? target.protocol;
  if (protocol === undefined)
    return unregistered(
      `nothing says what its port ${target.number} speaks; give the port of the Service ${name} the name or appProtocol http, grpc or tcp`,
    );
  return {
    ...named,
    "weir.mesh/port": String(target.number),
    "weir.mesh/protocol": protocol,
  };
}

function targetOf(pod: Pod, port: KubernetesPort) {
  const containers = applicationContainersOf(pod);
  const wanted = port.targetPort || (port.port ?? 0);
  const number = containers.map((one) => portNumber(one, wanted)).find(Boolean);
  if (number === undefined) return undefined;
  const declared = containers
    .flatMap(({ ports }) => ports ?? [])
    .find(({ containerPort }) => containerPort === number);
  const probed = containers.flatMap((container) => {
    const { grpc, httpGet } = container.readinessProbe ?? {};
    if (portNumber(container, (grpc ?? httpGet)?.port ?? 0) !== number) return [];
    if (grpc !== undefined) return "grpc";
    return httpGet?.scheme === "HTTPS" ? [] : "http1";
  });
  const named =
    declaredProtocol(port.appProtocol, port.name) ?? declaredProtocol(undefined, declared?.name);
  // Helm charts often name a port `http` whatever its protocol, so a gRPC probe overrides that name.
  const isGrpc = probed[0] === "grpc" && port.appProtocol === undefined && named === "http1";
  return { number, protocol: isGrpc ? "grpc" : (named ?? probed[0]) };
}

/** Describes the settings of a Service that are lost if a pod without an identity registers under its name. */
export function whyNotFollowed(service: ServiceObject | undefined): string | undefined {
  const lost = service ? relayedSettings(service) : [];
  if (lost.length === 0) return undefined;
  return `a mesh without identities does not follow ${lost.join(", ")} of the Service ${service?.metadata.name}`;
}

/** A pod registers under one name, so calls to its other Services arrive without an identity. */
export function warnOfOtherServices(
  pod: Pod,
  services: readonly ServiceObject[],
  warn: (text: string) => void,
): void {
  const own = annotatedService(pod);
  const others = services
    .filter(
      ({ metadata, spec = {} }) =>
        metadata.name !== own && selectsPod(spec, pod.metadata?.labels ?? {}),
    )
    .map(({ metadata }) => metadata.name);
  if (own !== undefined && others.length > 0)
    warn(
      `it registers as ${own}, so calls to its other Services (${others.join(", ")}) go around the mesh, without mutual TLS, which a strict service refuses`,
    );
}

/** Returns the protocol of a port that evidently cannot be served as HTTP/1.1, by its names, `appProtocol` or probe. */
export function evidentProtocol(
  pod: Pod,
  number: number,
  services: readonly ServiceObject[],
): string | undefined {
  const service = services.find(({ metadata }) => metadata.name === annotatedService(pod));
  const port = service?.spec?.ports?.find(
    (one) => isTcp(one) && targetOf(pod, one)?.number === number,
  );
  const containers = applicationContainersOf(pod);
  const own = containers
    .flatMap(({ ports }) => ports ?? [])
    .find((one) => one.containerPort === number);
  const isProbedByTls = containers.some((one) => {
    const { httpGet } = one.readinessProbe ?? {};
    return httpGet?.scheme === "HTTPS" && portNumber(one, httpGet.port) === number;
  });
  const words = [port?.appProtocol, port?.name, own?.name];
  if (
    isProbedByTls ||
    words.some((word) => /^(https|tls|kubernetes\.io\/wss)(-|$)/i.test(word ?? ""))
  )
    return "tcp";
  const declared = port?.name?.startsWith("grpc-web")
    ? undefined
    : declaredProtocol(port?.appProtocol, port?.name);
  return declared === "grpc" || declared === "http2" ? declared : undefined;
}
