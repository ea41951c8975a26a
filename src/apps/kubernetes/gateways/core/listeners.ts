import type { Labels } from "../../../../routing/core/route-spec.ts";
import {
  type ClusterResources,
  type ConditionProblem,
  GATEWAY_API_GROUP,
  type Gateway,
  type GatewayApiRoute,
  type GatewayClass,
  type LabelSelector,
  type ListenerSpec,
  type ObjectReference,
  ROUTE_KINDS,
  type Secret,
  unknownFields,
  unsupportedValue,
} from "./objects.ts";
import { isCoreKind, whyNotGranted } from "./references.ts";

/** The port for probes and metrics on a gateway's pods. */
export const GATEWAY_PROBE_PORT = 15_003;

const ADMIN_PORT = 15_002;

/** The Gateway annotation that sets the type of the Gateway's Service. */
export const SERVICE_TYPE_ANNOTATION = "weir.mesh/service-type";

export interface PlannedListener {
  readonly spec: ListenerSpec;
  /** The listener's hostname: an exact name, `*.example.com` or `*`. */
  readonly host: string;
  /** The accepted route kinds. */
  readonly kinds: readonly string[];
  readonly refusal: ConditionProblem | undefined;
  readonly unresolved: ConditionProblem | undefined;
  /** The Secrets with valid certificates. */
  readonly certificates: readonly Secret[];
  readonly isServed: boolean;
  /** The attached routes, filled in by `attachToGateway`. */
  readonly routes: Set<GatewayApiRoute>;
}

/** @returns why a Secret's certificate and key cannot be used, if so */
export type CertificateCheck = (secret: Secret) => string | undefined;

export function classRefusal({ spec, metadata }: GatewayClass): ConditionProblem | undefined {
  const message = `the GatewayClass ${metadata.name} has a parametersRef, which Weir does not take`;
  return spec.parametersRef && { reason: "InvalidParameters", message };
}

const GATEWAY_FIELDS = [
  "gatewayClassName",
  "listeners",
  "addresses",
  "allowedListeners",
  "infrastructure",
];

export function gatewayRefusal({ spec, metadata }: Gateway): ConditionProblem | undefined {
  if (spec.addresses?.length)
    return { reason: "UnsupportedAddress", message: "spec.addresses is not supported" };
  if (spec.infrastructure?.parametersRef !== undefined)
    return { reason: "InvalidParameters", message: "Weir takes no parametersRef" };
  const type = metadata.annotations?.[SERVICE_TYPE_ANNOTATION] ?? "LoadBalancer";
  if (!["LoadBalancer", "NodePort", "ClusterIP"].includes(type)) {
    const message = `the annotation ${SERVICE_TYPE_ANNOTATION} must be LoadBalancer, NodePort or ClusterIP`;
    return { reason: "InvalidParameters", message };
  }
  const takesSets = (spec.allowedListeners?.namespaces?.from ?? "None") !== "None";
  const [field] = takesSets ? ["allowedListeners"] : unknownFields(spec, GATEWAY_FIELDS);
  return field === undefined
    ? field
    : { reason: "Invalid", message: `spec.${field} is not supported` };
}

/** @param refusal why the whole Gateway is rejected, if it is */
export function listenersOf(
  cluster: ClusterResources,
  gateway: Gateway,
  refusal: ConditionProblem | undefined,
  check: CertificateCheck,
): PlannedListener[] {
  return gateway.spec.listeners.map((spec) => {
    const { kinds, problem } = kindsOf(spec);
    const references = spec.protocol === "HTTPS" ? (spec.tls?.certificateRefs ?? []) : [];
    const found = references.map((reference) => resolveSecret(cluster, gateway, reference, check));
    const certificates = found.filter((one) => "metadata" in one);
    const own = listenerRefusal(spec, gateway.spec.listeners);
    const hasCertificate = spec.protocol === "HTTP" || certificates.length > 0;
    return {
      spec,
      kinds,
      certificates,
      host: spec.hostname ?? "*",
      routes: new Set(),
      refusal: own,
      unresolved: found.find((one) => "reason" in one) ?? problem,
      isServed: (refusal ?? own) === undefined && hasCertificate && kinds.length > 0,
    };
  });
}

function isSupported({ protocol }: ListenerSpec): boolean {
  return protocol === "HTTP" || protocol === "HTTPS";
}

function listenerRefusal(
  spec: ListenerSpec,
  all: readonly ListenerSpec[],
): ConditionProblem | undefined {
  const { protocol, port, tls } = spec;
  if (!isSupported(spec)) {
    const message = `the protocol ${protocol} is not supported; use HTTP or HTTPS`;
    return { reason: "UnsupportedProtocol", message };
  }
  if (port === ADMIN_PORT || port === GATEWAY_PROBE_PORT)
    return { reason: "PortUnavailable", message: `the gateway needs the port ${port} itself` };
  if (all.some((other) => other.port === port && other.protocol !== protocol && isSupported(other)))
    return { reason: "ProtocolConflict", message: `the port ${port} has both HTTP and HTTPS` };
  if (protocol === "HTTP") return undefined;
  if (Object.keys(tls?.options ?? {}).length > 0)
    return unsupportedValue("tls.options is not supported");
  if (tls?.mode === "Passthrough" || !tls?.certificateRefs?.length)
    return unsupportedValue("HTTPS needs tls.certificateRefs, and the mode Terminate");
  return undefined;
}

function kindsOf(spec: ListenerSpec): { kinds: string[]; problem?: ConditionProblem } {
  const possible: string[] = isSupported(spec) ? [...ROUTE_KINDS] : [];
  const named = (spec.allowedRoutes?.kinds ?? []).map(({ group = GATEWAY_API_GROUP, kind }) =>
    group === GATEWAY_API_GROUP ? kind : `${kind}.${group}`,
  );
  if (named.length === 0) return { kinds: possible };
  const kinds = possible.filter((kind) => named.includes(kind));
  const others = named.filter((kind) => !possible.includes(kind));
  if (others.length === 0) return { kinds };
  const message = `it cannot take routes of the kind ${others.join(", ")}`;
  return { kinds, problem: { reason: "InvalidRouteKinds", message } };
}

function resolveSecret(
  cluster: ClusterResources,
  { metadata }: Gateway,
  reference: ObjectReference,
  check: CertificateCheck,
): Secret | ConditionProblem {
  const { name, namespace = metadata.namespace } = reference;
  const invalid = (message: string): ConditionProblem => ({
    reason: "InvalidCertificateRef",
    message,
  });
  if (!isCoreKind(reference, "Secret")) return invalid(`the certificate ${name} is not a Secret`);
  const from = { kind: "Gateway", namespace: metadata.namespace };
  const refusal = whyNotGranted(cluster, from, { kind: "Secret", namespace, name });
  if (refusal !== undefined) return refusal;
  const secret = cluster.secrets.get(`${namespace}/${name}`);
  if (secret === undefined)
    return invalid(`there is no Secret ${namespace}/${name} of the type kubernetes.io/tls`);
  const fault = check(secret);
  return fault === undefined ? secret : invalid(fault);
}

export function listenerAllowsRoute(
  cluster: ClusterResources,
  gateway: Gateway,
  listener: PlannedListener,
  route: GatewayApiRoute,
): boolean {
  if (listener.refusal !== undefined || !listener.kinds.includes(route.kind)) return false;
  const { from = "Same", selector } = listener.spec.allowedRoutes?.namespaces ?? {};
  const { namespace = "" } = route.metadata;
  if (from !== "Selector") return from === "All" || namespace === gateway.metadata.namespace;
  const found = cluster.namespaces.get(namespace);
  return found !== undefined && selector !== undefined && selects(selector, found.metadata.labels);
}

function selects({ matchLabels = {}, matchExpressions = [] }: LabelSelector, labels: Labels = {}) {
  const given = new Map(Object.entries(labels));
  return (
    Object.entries(matchLabels).every(([key, value]) => given.get(key) === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      const isIn = values.some((value) => given.get(key) === value);
      const results = {
        In: isIn,
        NotIn: !isIn,
        Exists: given.has(key),
        DoesNotExist: !given.has(key),
      };
      return (results as Record<string, unknown>)[operator] === true;
    })
  );
}
