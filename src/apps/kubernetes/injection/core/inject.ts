import { USUAL_DOMAIN } from "../../../../routing/core/upstream.ts";
import { CAPTURE_PORT } from "../../../../routing/core/upstream-places.ts";
import { isName } from "../../../../shared/core/names.ts";
import { AGENT_CONTAINER, AGENT_LABEL } from "../../../../shared/kubernetes/core/pod-readiness.ts";
import { whyPodRefused } from "../../../../shared/kubernetes/core/traffic-fields.ts";
import type { ServiceObject } from "../../services/core/objects.ts";
import { initContainerEdits } from "./capture-container.ts";
import { type DirectAccessOptions, planDirectAccess } from "./direct-access.ts";
import { forwardProbes, probeEdits, withOriginalProbes } from "./forwarded-probes.ts";
import { gracePeriodOf, OWN_GRACE_VARIABLE } from "./grace-period.ts";
import { clampToLimitRanges, type LimitRange } from "./limit-range.ts";
import {
  annotatedService,
  applicationContainersOf,
  CAPTURE_CONTAINER,
  type Container,
  type ContainerResources,
  isCaptured,
  type JsonPatchEdit,
  type Pod,
  PROBE_PORT,
  weirAnnotationOf,
} from "./pod.ts";
import {
  agentSecurityContext,
  podJoinConfig,
  SAFE_TO_EVICT_ANNOTATION,
  STATE_VOLUME,
} from "./pod-access.ts";
import { metadataEdits, upsertByNameEdits } from "./pod-edits.ts";
import { inboundPortsOf, injectionError, podInstanceSettings } from "./pod-instance.ts";
import { agentProbesOf } from "./pod-probes.ts";
import { agentResources } from "./pod-resources.ts";
import { podUpstreams } from "./pod-upstreams.ts";
import { containerVariables } from "./pod-variables.ts";
import {
  annotationsFromService,
  evidentProtocol,
  warnOfOtherServices,
  whyNotFollowed,
} from "./selecting-service.ts";

export interface InjectionOptions extends DirectAccessOptions {
  readonly image: string;
  /** The workload's namespace, used if the pod does not specify a namespace. */
  readonly namespace?: string | undefined;
  /** The Services in the pod's namespace. A pod without `weir.mesh/service` registers as the Service that selects it. */
  readonly services?: readonly ServiceObject[];
  /** The LimitRanges in the pod's namespace. They bound the agent's resources, unless resources are set explicitly. */
  readonly limitRanges?: readonly LimitRange[];
  /** The agent's resources for pods without a resources annotation. */
  readonly agentResources?: ContainerResources | undefined;
  /** `none` avoids a local volume, which would make `kubectl drain` require an extra flag. */
  readonly agentVolume?: "disk" | "none" | undefined;
  /** The cluster's DNS domain. Default: `cluster.local`. */
  readonly clusterDomain?: string | undefined;
  /** @throws Error if the text is not valid YAML */
  readonly readYaml: (text: string) => unknown;
  /** @param settings the agent's settings as JSON @returns why the agent would reject them, or `undefined` */
  readonly whyUnusable: (settings: string) => string | undefined;
}

export interface InjectionResult {
  /** The edits to the pod, in the order in which they must be applied. */
  readonly edits: readonly JsonPatchEdit[];
  readonly warnings: readonly string[];
  /** The service that the agent registers, if any. */
  readonly service: string | undefined;
}

const AGENT_PORTS = [15_000, 15_001, PROBE_PORT];
const LEAVE_FILE = "/var/lib/weir/leave";

const ANNOTATIONS = [
  "service",
  "port",
  "protocol",
  "instance",
  "settings",
  "resources",
  "proxy",
  "upstream",
  "capture",
  "direct-access",
  "while-selected",
];
const FOR_A_SERVICE = ["port", "protocol", "instance", "direct-access", "while-selected"];

const FIELDS = {
  POD_NAME: "metadata.name",
  POD_IP: "status.podIP",
  NODE_NAME: "spec.nodeName",
  POD_UID: "metadata.uid",
  POD_AGENT_LABEL: `metadata.labels['${AGENT_LABEL}']`,
  WEIR_NAMESPACE: "metadata.namespace",
  WEIR_LOCALITY_ZONE: "metadata.labels['topology.kubernetes.io/zone']",
};

const ONLY_PORT =
  "the agent cannot repeat a probe or a readiness gate of this pod, and without identities cannot learn the kubelet's verdict, so it only checks that the port is open; set `probe` in the annotation weir.mesh/instance";

/**
 * Adds the agent to a pod as a native sidecar, or updates the pod's existing agent.
 *
 * Kubernetes signals a pod's programs first and its sidecars last. So the agent's preStop hook starts the drain, and
 * each program's hook delays its SIGTERM until the drain completes.
 * @throws MeshError INVALID_ARGUMENT
 */
export function injectAgent(given: Pod, options: InjectionOptions): InjectionResult {
  const injection = withOwnResolver(given, options);
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const { services = [], pin, clusterDomain } = injection;
  const original = withOriginalProbes(given);
  const derived = annotationsFromService(original, services, pin !== undefined, warn);
  const annotations = { ...given.metadata?.annotations, ...derived };
  const pod = { ...original, metadata: { ...given.metadata, annotations } };
  check(pod, injection);
  const { volumes, ...access } = podJoinConfig(injection, injection.agentVolume !== "none");
  const stored = volumeEdits(pod, volumes);
  const upstreams = podUpstreams(
    pod,
    pod.metadata?.namespace ?? injection.namespace,
    portsOf(pod),
    clusterDomain,
  );
  const serving = servingOf(pod, injection, warn);
  const agent = agentContainer(
    pod,
    injection,
    { ...access, upstream: upstreams.texts },
    serving,
    warn,
  );
  for (const one of upstreams.proxyOnly)
    warn(
      `only clients that follow proxy settings can call ${one}, because the pod listens on that port; for others, set weir.mesh/capture: "true"`,
    );
  const { containers } = pod.spec;
  const proxy = weirAnnotationOf(pod, "proxy");
  const { refuseOutsideHosts } = Object(annotatedMap(pod, "settings", injection));
  const refusesOutside = ["true", "1"].includes(String(refuseOutsideHosts));
  const forPrograms = (list: "containers" | "initContainers") =>
    (pod.spec[list] ?? []).flatMap((one, i) =>
      [AGENT_CONTAINER, CAPTURE_CONTAINER].includes(one.name)
        ? []
        : upsertByNameEdits(
            ["spec", list, i, "env"],
            one.env,
            containerVariables(one, proxy, upstreams, refusesOutside, warn),
          ),
    );
  const service = annotatedService(pod);
  const lost = whyNotFollowed(services.find(({ metadata }) => metadata.name === service));
  if (lost !== undefined && pin === undefined)
    warn(`${lost}; to leave its traffic to Kubernetes, set weir.mesh/service: ""`);
  warnOfOtherServices(pod, services, warn);
  const labels = { [AGENT_LABEL]: "true" };
  const edits = [
    ...metadataEdits(given, { labels, annotations: { ...derived, ...stored.annotations } }),
    ...upstreams.edits,
    ...probeEdits(given, serving.pod),
    ...forPrograms("containers"),
    ...forPrograms("initContainers"),
    ...(service
      ? [...containers.flatMap((one, i) => hookEdits(one, i, warn)), graceEdit(pod)]
      : []),
    ...initContainerEdits(pod, agent, serving.mode === "blocked"),
    ...stored.edits,
  ];
  const problem = injection.whyUnusable(agent.args.at(-1) ?? "");
  if (problem !== undefined)
    throw injectionError(`its agent's settings cannot be used: ${problem}`);
  return { edits, warnings, service };
}

/** With `dnsPolicy: None`, the pod's search list may neither complete the control plane's name nor show the domain. */
function withOwnResolver({ spec }: Pod, options: InjectionOptions): InjectionOptions {
  if (spec.dnsPolicy !== "None") return options;
  const domain =
    options.clusterDomain ?? spec.dnsConfig?.searches?.find((one) => one === USUAL_DOMAIN);
  if (domain === undefined) return options;
  const controlPlane = options.controlPlane.map((one) =>
    one.replace(/\.svc(?=:\d+$)/, `.svc.${domain}`),
  );
  return { ...options, controlPlane };
}

function graceEdit(pod: Pod): JsonPatchEdit {
  const value = gracePeriodOf(pod).totalSeconds;
  return { op: "add", path: ["spec", "terminationGracePeriodSeconds"], value };
}

function portsOf(pod: Pod): number[] {
  const declared = applicationContainersOf(pod)
    .flatMap(({ ports }) => ports ?? [])
    .map(({ containerPort }) => containerPort);
  return [...declared, ...(weirAnnotationOf(pod, "port") ?? "").split(",").map(Number)];
}

function check(pod: Pod, { pin, controlPlane }: InjectionOptions): void {
  const { serviceAccountName: account = "default" } = pod.spec;
  const refusal = whyPodRefused(pod.spec, controlPlane);
  if (refusal !== undefined) throw injectionError(refusal);
  const taken = portsOf(pod).find(
    (port) => AGENT_PORTS.includes(port) || (port === CAPTURE_PORT && isCaptured(pod)),
  );
  if (taken !== undefined) throw injectionError(`the agent needs the port ${taken}`);
  const unknown = Object.keys(pod.metadata?.annotations ?? {}).find(
    (key) => key.startsWith("weir.mesh/") && !ANNOTATIONS.includes(key.slice("weir.mesh/".length)),
  );
  if (unknown !== undefined)
    throw injectionError(`${unknown} is no annotation of pods; known: ${ANNOTATIONS.join(", ")}`);
  for (const name of ["proxy", "capture", "while-selected"])
    if (!["true", "false"].includes(weirAnnotationOf(pod, name) ?? "true"))
      throw injectionError(`weir.mesh/${name} must be "true" or "false"`);
  const service = annotatedService(pod);
  const idle = FOR_A_SERVICE.find((name) => weirAnnotationOf(pod, name) !== undefined);
  if (service === undefined && idle !== undefined)
    throw injectionError(
      `weir.mesh/${idle} has no effect without the annotation weir.mesh/service`,
    );
  if (pin !== undefined && !isName(account))
    throw injectionError(
      `its identity has the name of its service account, and ${account} is none: use at most 63 of a-z, 0-9 and -`,
    );
}

/** Decides what the pod registers, and how callers and the kubelet reach those ports. */
function servingOf(pod: Pod, injection: InjectionOptions, warn: (text: string) => void) {
  const service = annotatedService(pod);
  if (service === undefined)
    return { pod, instances: [], ports: [], mode: undefined, forwarded: [], hasHooks: false };
  const protocolOf = (port: number) => evidentProtocol(pod, port, injection.services ?? []);
  const instance = {
    ...podInstanceSettings(pod, service, protocolOf, warn),
    ...annotatedMap(pod, "instance", injection),
  };
  const ports = inboundPortsOf(instance, portsOf(pod));
  const { mode, forwards } = planDirectAccess(pod, injection, ports.length > 0, warn);
  const own = ports.length > 0 ? instance.ports.map((one) => one?.port) : [];
  return { instances: [instance], ports, mode, ...forwardProbes(pod, own, forwards, warn) };
}

function agentContainer(
  pod: Pod,
  injection: InjectionOptions,
  {
    env,
    volumeMounts,
    upstream,
  }: Omit<ReturnType<typeof podJoinConfig>, "volumes"> & { upstream: readonly string[] },
  { instances, ports, mode, forwarded, hasHooks }: ReturnType<typeof servingOf>,
  warn: (text: string) => void,
) {
  const mapOf = (name: string) => annotatedMap(pod, name, injection);
  const service = annotatedService(pod);
  const [followed] = instances.filter((one) => !("probe" in one));
  const probes = followed && agentProbesOf(pod, followed.ports[0]?.port ?? 0);
  if (probes?.needsKubelet && injection.pin === undefined) warn(ONLY_PORT);
  const { ownSeconds, drainSeconds } = gracePeriodOf(pod);
  const grace =
    service === undefined ? [] : [{ name: OWN_GRACE_VARIABLE, value: String(ownSeconds) }];
  const settings = {
    id: "$(POD_NAME).$(WEIR_NAMESPACE)",
    drainDeadline: `${drainSeconds}s`,
    ...(isCaptured(pod) && { capture: true }),
    directAccess: mode,
    ...mapOf("settings"),
    ...(upstream.length > 0 && { upstream }),
    sidecar: {
      host: "$(POD_IP)",
      port: PROBE_PORT,
      leaveFile: LEAVE_FILE,
      uid: "$(POD_UID)",
      label: "$(POD_AGENT_LABEL)",
      node: "$(NODE_NAME)",
      ...(pod.spec.dnsPolicy === "None" && { clusterDomain: injection.clusterDomain }),
      ...(ports.length > 0 && { inboundPorts: ports.map(({ containerPort }) => containerPort) }),
      ...probes,
      ...(forwarded.length > 0 && { forwarded }),
      ...(hasHooks && { nodeIp: "$(HOST_IP)" }),
    },
    instances,
  };
  const probe = (path: string) => ({ httpGet: { path, port: PROBE_PORT }, timeoutSeconds: 3 });
  const leave = ["node", "-e", "fs.writeFileSync(process.argv[1], '')", LEAVE_FILE];
  return {
    name: AGENT_CONTAINER,
    image: injection.image,
    restartPolicy: "Always",
    args: ["agent", "--config-text", JSON.stringify(settings)],
    env: [...fieldsOf(hasHooks), ...env, ...grace],
    ...(ports.length > 0 && { ports }),
    startupProbe: { ...probe("/started"), periodSeconds: 1, failureThreshold: 300 },
    ...(service !== undefined && {
      readinessProbe: { ...probe("/serving"), periodSeconds: 2, failureThreshold: 5 },
      lifecycle: { preStop: { exec: { command: leave } } },
    }),
    resources:
      mapOf("resources") ??
      injection.agentResources ??
      clampToLimitRanges(agentResources(pod), injection.limitRanges ?? []),
    securityContext: agentSecurityContext(pod, injection.agentVolume !== "none", injection.podUser),
    volumeMounts,
  };
}

function fieldsOf(needsNodeIp: boolean): object[] {
  const fields = { ...FIELDS, ...(needsNodeIp && { HOST_IP: "status.hostIP" }) };
  return Object.entries(fields).map(([name, fieldPath]) => ({
    name,
    valueFrom: { fieldRef: { fieldPath } },
  }));
}

function annotatedMap(pod: Pod, name: string, { readYaml }: InjectionOptions): object | undefined {
  const text = weirAnnotationOf(pod, name);
  if (text === undefined) return undefined;
  let value: unknown;
  try {
    value = readYaml(text);
  } catch (error) {
    throw injectionError(
      `weir.mesh/${name} is no YAML: ${(error as Error).message.split("\n")[0]}`,
    );
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw injectionError(
      `weir.mesh/${name} must be a text that holds a map, like "{ key: value }"`,
    );
  const own = [
    "instances",
    "sidecar",
    "listen",
    "controlPlane",
    "namespace",
    "stateDir",
    "service",
    "captureAllow",
    "closedPortsFile",
  ];
  const apart = { upstream: "upstream", capture: "capture", directAccess: "direct-access" };
  for (const [key, annotation] of Object.entries(apart))
    if (key in value)
      throw injectionError(`weir.mesh/${name} cannot set ${key}; use weir.mesh/${annotation}`);
  const fixed = own.find((key) => key in value);
  if (fixed !== undefined) throw injectionError(`weir.mesh/${name} cannot set ${fixed} in a pod`);
  return value;
}

/**
 * Adds the state volume and marks it safe to evict for the autoscaler. If the volume is disabled, removes an earlier
 * injection's volume.
 */
function volumeEdits(pod: Pod, volumes: readonly { readonly name: string }[]) {
  const path = ["spec", "volumes"];
  const isState = ({ name }: { readonly name: string }): boolean => name === STATE_VOLUME;
  const present = pod.spec.volumes;
  if (volumes.some(isState)) {
    const given = pod.metadata?.annotations?.[SAFE_TO_EVICT_ANNOTATION]?.split(",") ?? [];
    const annotations = {
      [SAFE_TO_EVICT_ANNOTATION]: [...new Set([...given, STATE_VOLUME])].join(),
    };
    return { annotations, edits: upsertByNameEdits(path, present, volumes) };
  }
  const value = present?.filter((one) => !isState(one));
  const removal: JsonPatchEdit[] = present?.some(isState) ? [{ op: "add", path, value }] : [];
  return { annotations: {}, edits: [...removal, ...upsertByNameEdits(path, value, volumes)] };
}

function hookEdits(
  { name, lifecycle }: Container,
  i: number,
  warn: (text: string) => void,
): JsonPatchEdit[] {
  const path = ["spec", "containers", i, "lifecycle"];
  const preStop = { httpGet: { path: "/drained", port: PROBE_PORT } };
  if (!lifecycle) return [{ op: "add", path, value: { preStop } }];
  if (!lifecycle.preStop) return [{ op: "add", path: [...path, "preStop"], value: preStop }];
  if (lifecycle.preStop.httpGet?.port !== PROBE_PORT)
    warn(
      `${name} keeps its own preStop hook, so its SIGTERM does not wait for the drain; let the hook get http://POD_IP:${PROBE_PORT}/drained, or sleep`,
    );
  return [];
}
