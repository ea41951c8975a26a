import {
  applicationContainersOf,
  type Container,
  type ContainerProbe,
  type Pod,
  portNumber,
} from "./pod.ts";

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

/**
 * Returns what a probe or a hook sends, as the agent's settings.
 * @param userAgent the kubelet's name, by which programs exempt its requests from authentication and logging
 * @returns `undefined` for a command, or a request to another host
 */
export function probeTargetOf(
  container: Container,
  { httpGet, grpc, tcpSocket }: ContainerProbe,
  userAgent: "kube-probe" | "kube-lifecycle",
): { readonly port: number } | undefined {
  const port = portNumber(container, (httpGet ?? grpc ?? tcpSocket)?.port ?? 0);
  if (port === undefined || (httpGet ?? tcpSocket)?.host) return undefined;
  return {
    port,
    ...(httpGet && requestOf(httpGet, userAgent)),
    ...(grpc && { grpc: escaped(grpc.service ?? "") }),
  };
}

/** Converts one probe, with Kubernetes' defaults. */
function copyOf(container: Container, probe: ContainerProbe, isStartup: boolean) {
  const target = probeTargetOf(container, probe, "kube-probe");
  if (target === undefined) return undefined;
  return {
    container: container.name,
    ...target,
    ...(isStartup && { isStartup }),
    ...(probe.initialDelaySeconds && { delay: `${probe.initialDelaySeconds}s` }),
    interval: `${probe.periodSeconds || 10}s`,
    timeout: `${probe.timeoutSeconds || 1}s`,
    rise: Math.min(probe.successThreshold || 1, MAX_THRESHOLD),
    fall: Math.min(probe.failureThreshold || 3, MAX_THRESHOLD),
  };
}

function requestOf(
  { path = "/", scheme, httpHeaders }: NonNullable<ContainerProbe["httpGet"]>,
  userAgent: string,
): object {
  const given = new Map<string, string>();
  for (const { name, value } of httpHeaders ?? []) {
    const key = name.toLowerCase();
    given.set(key, given.has(key) ? `${given.get(key)}, ${escaped(value)}` : escaped(value));
  }
  const { host, ...others } = Object.fromEntries(given);
  const headers = { "user-agent": `${userAgent}/1.30`, accept: "*/*", ...others };
  const http = escaped(path)
    .replace(/^\/?/, "/")
    .replaceAll(/[^\x21-\x7e]+/g, encodeURI);
  return { http, ...(host && { host }), ...(scheme === "HTTPS" && { tls: true }), headers };
}

/** The kubelet expands variables in the agent's arguments, but not in a probe. */
function escaped(text: string): string {
  return text.replaceAll("$", () => "$$");
}
