import {
  applicationContainersOf,
  type Container,
  type ContainerProbe,
  type Pod,
  portNumber,
} from "./pod.ts";

/** The kubelet's probe headers. Programs use them to exempt probes from authentication and logging. */
const KUBELET_HEADERS = { "user-agent": "kube-probe/1.30", accept: "*/*" };

/** The maximum for the agent's `rise` and `fall` probe thresholds. */
const MAX_THRESHOLD = 100;

export interface AgentProbes {
  readonly probes: readonly object[];
  readonly needsKubelet?: true;
}

export function agentProbesOf(pod: Pod, servicePort: number): AgentProbes {
  const copies = applicationContainersOf(pod).flatMap((container) => [
    ...(container.startupProbe ? [copyOf(container, container.startupProbe, true)] : []),
    ...(container.readinessProbe ? [copyOf(container, container.readinessProbe, false)] : []),
  ]);
  const probes = copies.filter((one) => one !== undefined);
  const isPartial = probes.length < copies.length || (pod.spec.readinessGates?.length ?? 0) > 0;
  const needsPort = isPartial || probes.every(({ isStartup }) => isStartup);
  return {
    probes: [...probes, ...(needsPort ? [{ port: servicePort, interval: "1s", rise: 1 }] : [])],
    ...(isPartial && { needsKubelet: true }),
  };
}

/** Converts one probe, with Kubernetes' defaults. @returns `undefined` for an exec probe or a probe of another host */
function copyOf(container: Container, probe: ContainerProbe, isStartup: boolean) {
  const { httpGet, grpc, tcpSocket } = probe;
  const port = portNumber(container, (httpGet ?? grpc ?? tcpSocket)?.port ?? 0);
  if (port === undefined || (httpGet ?? tcpSocket)?.host) return undefined;
  return {
    container: container.name,
    port,
    ...(isStartup && { isStartup }),
    ...(httpGet && requestOf(httpGet)),
    ...(grpc && { grpc: grpc.service ?? "" }),
    ...(probe.initialDelaySeconds && { delay: `${probe.initialDelaySeconds}s` }),
    interval: `${probe.periodSeconds || 10}s`,
    timeout: `${probe.timeoutSeconds || 1}s`,
    rise: Math.min(probe.successThreshold || 1, MAX_THRESHOLD),
    fall: Math.min(probe.failureThreshold || 3, MAX_THRESHOLD),
  };
}

function requestOf({
  path = "/",
  scheme,
  httpHeaders,
}: NonNullable<ContainerProbe["httpGet"]>): object {
  const given = new Map<string, string>();
  for (const { name, value } of httpHeaders ?? []) {
    const key = name.toLowerCase();
    given.set(key, given.has(key) ? `${given.get(key)}, ${value}` : value);
  }
  const { host, ...others } = Object.fromEntries(given);
  const headers = { ...KUBELET_HEADERS, ...others };
  const http = path.replace(/^\/?/, "/").replaceAll(/[^\x21-\x7e]+/g, encodeURI);
  return { http, ...(host && { host }), ...(scheme === "HTTPS" && { tls: true }), headers };
}
