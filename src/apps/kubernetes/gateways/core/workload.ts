import type { KubernetesObject, ObjectMeta } from "../../../../core/kubernetes/object.ts";
import { hash32 } from "../../../../core/model/hash.ts";
import {
  type ControlPlaneOfPods,
  EVICTABLE,
  podAccess,
  RESTRICTED,
  STATE_VOLUME,
} from "../../injection/core/pod-access.ts";
import type { GatewayPlan } from "./attachment.ts";
import { KINDS } from "./kinds.ts";
import { PROBE_PORT, SERVICE_TYPE } from "./listeners.ts";
import { labelFor, portRoute, workloadName } from "./names.ts";
import { type Gateway, GROUP, type Secret } from "./objects.ts";

/** On all that is made for a Gateway, with their name as its value. */
export const WORKLOAD_LABEL = "weir.mesh/gateway";

/** The controller that made an object. */
const CONTROLLER = "weir.mesh/gateway-controller";

/** Tells that a field is no longer wanted, which a comparison with the wanted ones cannot. */
const DIGEST = "weir.mesh/digest";

/** In the order in which they are written, so that no pod waits for one. */
export const WORKLOAD_KINDS = ["ServiceAccount", "Secret", "Service", "Deployment"] as const;

export type WorkloadKind = (typeof WORKLOAD_KINDS)[number];

export interface WorkloadObject extends KubernetesObject {
  readonly spec?: object;
}

export interface WorkloadSettings extends ControlPlaneOfPods {
  readonly image: string;
  readonly controllerName: string;
}

const CERTIFICATES = { name: "certificates", mountPath: "/etc/weir/certificates", readOnly: true };

/** A pod that is deleted takes connections for so long, while load balancers and nodes learn of it. */
const LINGER_SECONDS = 10;

/** The objects that run a Gateway; none for one without a valid listener. The Deployment has no `replicas`. */
export function workloadOf(
  plan: GatewayPlan,
  settings: WorkloadSettings,
): Partial<Record<WorkloadKind, WorkloadObject>> {
  const { gateway, listeners, documents } = plan;
  if (documents.size === 0) return {};
  const selector = { [WORKLOAD_LABEL]: workloadName(gateway) };
  const ports = [...documents.keys()].map((port) => ({
    name: `port-${port}`,
    port,
    targetPort: port,
    protocol: "TCP",
  }));
  const secrets = listeners.flatMap(({ isServed, certificates }) => (isServed ? certificates : []));
  // A copy, because a pod can mount no Secret of another namespace.
  const files = secrets.flatMap((secret) =>
    ["crt", "key"].map((part) => [`${fileName(secret)}.${part}`, secret.data?.[`tls.${part}`]]),
  );
  const type = gateway.metadata.annotations?.[SERVICE_TYPE] ?? "LoadBalancer";
  const object = (fields: object) => owned(gateway, settings.controllerName, fields);
  return {
    ServiceAccount: object({ automountServiceAccountToken: false }),
    ...(files.length > 0 && { Secret: object({ data: Object.fromEntries(files) }) }),
    Service: object({ spec: { type, selector, ports } }),
    Deployment: object({
      spec: {
        selector: { matchLabels: selector },
        strategy: { type: "RollingUpdate", rollingUpdate: { maxUnavailable: 0, maxSurge: "25%" } },
        template: { metadata: podMarksOf(gateway), spec: podOf(plan, settings, files.length > 0) },
      },
    }),
  };
}

function fileName({ metadata }: Secret): string {
  return `${metadata.namespace}_${labelFor(metadata.name, 100)}`;
}

function marksOf(gateway: Gateway) {
  const { labels, annotations = {} } = gateway.spec.infrastructure ?? {};
  const { name } = gateway.metadata;
  const own = {
    [WORKLOAD_LABEL]: workloadName(gateway),
    [`${GROUP}/gateway-name`]: name.length > 63 ? labelFor(name, 63) : name,
  };
  return { labels: { ...labels, ...own }, annotations };
}

function podMarksOf(gateway: Gateway): object {
  const { labels, annotations } = marksOf(gateway);
  return { labels, annotations: { [EVICTABLE]: STATE_VOLUME, ...annotations } };
}

function owned(gateway: Gateway, controllerName: string, fields: object): WorkloadObject {
  const { name, namespace, uid = "" } = gateway.metadata;
  const { apiVersion, kind } = KINDS.Gateway;
  const { labels, annotations } = marksOf(gateway);
  const digest = hash32(JSON.stringify([fields, labels, annotations])).toString(36);
  const metadata = {
    ...{ name: workloadName(gateway), namespace, labels },
    annotations: { ...annotations, [CONTROLLER]: controllerName, [DIGEST]: digest },
    ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
  };
  return { metadata, ...fields };
}

function podOf(plan: GatewayPlan, settings: WorkloadSettings, hasCertificates: boolean) {
  const name = workloadName(plan.gateway);
  const { env, volumeMounts, volumes } = podAccess(settings);
  const secret = { name: CERTIFICATES.name, secret: { secretName: name } };
  const probe = { httpGet: { path: "/ready", port: PROBE_PORT }, timeoutSeconds: 3 };
  const container = {
    name: "gateway",
    image: settings.image,
    args: ["gateway", "--config-text", JSON.stringify(gatewaySettings(plan))],
    env: [{ name: "POD_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }, ...env],
    ports: [{ name: "metrics", containerPort: PROBE_PORT }],
    readinessProbe: { ...probe, periodSeconds: 2, failureThreshold: 5 },
    lifecycle: { preStop: { sleep: { seconds: LINGER_SECONDS } } },
    resources: { requests: { cpu: "100m", memory: "128Mi" } },
    securityContext: RESTRICTED,
    volumeMounts: hasCertificates ? [...volumeMounts, CERTIFICATES] : volumeMounts,
  };
  return {
    serviceAccountName: name,
    // The variables of a Service named `weir` would be read as settings.
    enableServiceLinks: false,
    // Requests in flight get 20 s after the hook.
    terminationGracePeriodSeconds: LINGER_SECONDS + 30,
    securityContext: { sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }] },
    containers: [container],
    volumes: hasCertificates ? [...volumes, secret] : volumes,
  };
}

/** Nothing of routes, and nothing of a certificate's content: changes of those replace no pod. */
function gatewaySettings({ gateway, listeners, documents }: GatewayPlan) {
  const { namespace } = gateway.metadata;
  const ports = [...documents.keys()].map((port) => {
    const certificates = listeners
      .filter(({ spec, isServed }) => isServed && spec.port === port)
      // The first certificate is for clients that name no host.
      .sort((a, b) => Number(b.host === "*") - Number(a.host === "*"))
      .flatMap(({ spec, certificates: secrets }) =>
        secrets.map((secret) => {
          const path = `${CERTIFICATES.mountPath}/${fileName(secret)}`;
          return { cert: `${path}.crt`, key: `${path}.key`, host: spec.hostname };
        }),
      );
    return { listen: `0.0.0.0:${port}`, route: portRoute(gateway, port), certificates };
  });
  return {
    id: `$(POD_NAME).${namespace}`,
    namespace,
    probes: `0.0.0.0:${PROBE_PORT}`,
    // An HTTPRoute without `timeouts` gets the same limit as a call within the mesh.
    timeouts: { request: "15s" },
    listeners: ports,
  };
}

/** The name of the Gateway that this controller made an object for; `undefined` for any other object. */
export function ownerOf(metadata: ObjectMeta, controllerName: string): string | undefined {
  if (metadata.annotations?.[CONTROLLER] !== controllerName) return undefined;
  return metadata.ownerReferences?.find(({ kind }) => kind === KINDS.Gateway.kind)?.name;
}

/** Whether `actual` has all that `wanted` has. The API server adds defaults, and others may add fields and entries. */
export function contains(actual: unknown, wanted: unknown): boolean {
  if (typeof wanted !== "object" || wanted === null) return actual === wanted;
  if (Array.isArray(wanted))
    return wanted.every((one) => Array.isArray(actual) && actual.some((its) => contains(its, one)));
  const fields = (actual ?? {}) as Record<string, unknown>;
  return Object.entries(wanted).every(([name, value]) => contains(fields[name], value));
}
