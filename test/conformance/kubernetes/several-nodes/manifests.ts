/**
 * The workloads that run twice, in a namespace for each side. Their placement is fixed, so that a node's fault hits the
 * same pods on both sides.
 */
import type { CallerSettings } from "./caller.ts";

export const DOMAIN = "corp.example";

export const ZONES: Readonly<Record<string, string>> = {
  "node-1": "zone-a",
  "node-2": "zone-a",
  "node-3": "zone-b",
};

export const NODES = Object.keys(ZONES);

export const SIDES = ["plain", "injected"] as const;

export type Side = (typeof SIDES)[number];

/** The folder of each node in which its callers record their calls. */
export const CALLS_FOLDER = "/var/calls";

/** It is long enough that a busy machine alone fails no call of a warm caller. */
const CALL_TIMEOUT_MS = 5_000;

/**
 * The longest time that a call can take. While three nodes replace all pods on one machine, a new pod gets about a tenth
 * of a core, and its first calls need several hundred milliseconds of CPU time.
 */
export const WARM_UP_MS = 12_000;

/** Each caller calls each Service about three times a second. */
const CALL_INTERVAL_MS = 60;

interface Workload {
  readonly kind: "Deployment" | "DaemonSet";
  /** It has one pod on each of these nodes. */
  readonly nodes: readonly string[];
  /** Whether a pod that loses its node moves to another one. Otherwise it waits for its node. */
  readonly isMovable?: true;
  readonly isNeverReady?: true;
  /** The fields of its Service. Without them, it is the caller. */
  readonly service?: object;
}

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  ordinary: { kind: "Deployment", nodes: ["node-1", "node-2"], isMovable: true, service: {} },
  sticky: {
    kind: "Deployment",
    nodes: ["node-2", "node-3"],
    service: { sessionAffinity: "ClientIP" },
  },
  local: { kind: "DaemonSet", nodes: NODES, service: { internalTrafficPolicy: "Local" } },
  zonal: {
    kind: "Deployment",
    nodes: ["node-1", "node-3"],
    service: { trafficDistribution: "PreferClose" },
  },
  unready: {
    kind: "Deployment",
    nodes: ["node-2"],
    isNeverReady: true,
    service: { publishNotReadyAddresses: true },
  },
  caller: { kind: "DaemonSet", nodes: NODES },
};

/** What the callers call. `gateway` leads to `ordinary`: through a Gateway on the injected side, and directly on the other. */
export const SERVICES = [
  ...Object.keys(WORKLOADS).filter((name) => WORKLOADS[name]?.service),
  "gateway",
];

export interface Revision {
  /** A new number replaces every pod. */
  readonly number: number;
  readonly hasAgents: boolean;
}

export function namespaceManifest(side: Side): object {
  return { apiVersion: "v1", kind: "Namespace", metadata: { name: side } };
}

export function serviceManifests(side: Side): object[] {
  const ports = [{ name: "http", port: 80, targetPort: 8080 }];
  return Object.entries(WORKLOADS).flatMap(([app, { service }]) =>
    service ? object("v1", "Service", side, app, { selector: { app }, ports, ...service }) : [],
  );
}

export function workloadManifest(
  side: Side,
  app: string,
  workload: Workload,
  revision: Revision,
): object {
  const { kind, nodes, isNeverReady } = workload;
  const labels = {
    app,
    revision: String(revision.number),
    ...(revision.hasAgents && { "weir.mesh/agent": "true" }),
  };
  const template = { metadata: { labels }, spec: podSpec(side, app, workload) };
  const common = { selector: { matchLabels: { app } }, template };
  const rolling = { type: "RollingUpdate", rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };
  // A rolling update would wait forever for a pod that never becomes ready.
  const strategy = isNeverReady ? { type: "Recreate" } : rolling;
  const own =
    kind === "DaemonSet" ? { updateStrategy: strategy } : { replicas: nodes.length, strategy };
  return object("apps/v1", kind, side, app, { ...common, ...own });
}

export function gatewayManifests(): object[] {
  const api = "gateway.networking.k8s.io/v1";
  const listeners = [{ name: "http", port: 80, protocol: "HTTP" }];
  const rules = [{ backendRefs: [{ name: "ordinary", port: 80 }] }];
  return [
    object(api, "Gateway", "injected", "edge", { gatewayClassName: "weir", listeners }),
    object(api, "HTTPRoute", "injected", "edge", { parentRefs: [{ name: "edge" }], rules }),
  ];
}

function podSpec(side: Side, app: string, workload: Workload): object {
  const common = {
    name: "app",
    env: [
      { name: "NODE_NAME", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } },
      { name: "POD_IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } },
    ],
    // Without a request, the plain pods would get the least CPU on a busy machine.
    resources: { requests: { cpu: "50m" } },
  };
  if (workload.service === undefined) {
    const args = [JSON.stringify(callerSettings(side))];
    const volumeMounts = [{ name: "calls", mountPath: CALLS_FOLDER }];
    return {
      containers: [{ ...common, image: "caller:test", args, volumeMounts }],
      volumes: [{ name: "calls", hostPath: { path: CALLS_FOLDER } }],
    };
  }
  const probe = (path: string) => ({
    httpGet: { path, port: 8080 },
    periodSeconds: 2,
    timeoutSeconds: 10,
  });
  const probes = workload.isNeverReady
    ? {
        startupProbe: { ...probe("/"), failureThreshold: 100 },
        readinessProbe: probe("/never-ready"),
      }
    : { readinessProbe: probe("/") };
  return {
    containers: [{ ...common, image: "server:test", ...probes }],
    ...(workload.kind === "Deployment" && { affinity: placement(app, workload) }),
  };
}

function placement(app: string, { nodes, isMovable }: Workload): object {
  const topologyKey = "kubernetes.io/hostname";
  const term = { matchExpressions: [{ key: topologyKey, operator: "In", values: nodes }] };
  const apart = {
    topologyKey,
    labelSelector: { matchLabels: { app } },
    matchLabelKeys: ["revision"],
  };
  return {
    nodeAffinity: isMovable
      ? { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference: term }] }
      : { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [term] } },
    podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] },
  };
}

function callerSettings(side: Side): CallerSettings {
  const gateway = side === "injected" ? "edge-weir" : "ordinary";
  const hosts = SERVICES.map((service) => {
    const name = service === "gateway" ? gateway : service;
    return [service, [name, `${name}.${side}`, `${name}.${side}.svc.${DOMAIN}`]];
  });
  return {
    side,
    hosts: Object.fromEntries(hosts),
    intervalMs: CALL_INTERVAL_MS,
    timeoutMs: CALL_TIMEOUT_MS,
    warmUpMs: WARM_UP_MS,
    folder: CALLS_FOLDER,
  };
}

function object(
  apiVersion: string,
  kind: string,
  namespace: string,
  name: string,
  spec: object,
): object {
  return { apiVersion, kind, metadata: { name, namespace }, spec };
}
