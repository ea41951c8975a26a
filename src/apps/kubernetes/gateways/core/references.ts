import {
  type ClusterResources,
  type ConditionProblem,
  GATEWAY_API_GROUP,
  type GatewayApiRoute,
  type ObjectReference,
  type Service,
  type ServicePort,
} from "./objects.ts";

interface Referrer {
  readonly kind: string;
  readonly namespace: string | undefined;
}

/** Whether a reference points to `kind` in the core API group. A reference without a kind also matches. */
export function isCoreKind({ group = "", kind: given }: ObjectReference, kind: string): boolean {
  return group === "" && (given ?? kind) === kind;
}

/** Returns a problem if a cross-namespace reference lacks a ReferenceGrant. @param to an object of the core group */
export function whyNotGranted(
  { grants }: Pick<ClusterResources, "grants">,
  from: Referrer,
  to: Referrer & { readonly name: string },
): ConditionProblem | undefined {
  const isGranted =
    from.namespace === to.namespace ||
    grants.some(
      ({ metadata, spec }) =>
        metadata.namespace === to.namespace &&
        spec.from.some(
          (one) =>
            one.group === GATEWAY_API_GROUP &&
            one.kind === from.kind &&
            one.namespace === from.namespace,
        ) &&
        spec.to.some(
          (one) => !one.group && one.kind === to.kind && (one.name ?? to.name) === to.name,
        ),
    );
  if (isGranted) return undefined;
  const message = `no ReferenceGrant in ${to.namespace} lets a ${from.kind} of ${from.namespace} refer to the ${to.kind} ${to.name}`;
  return { reason: "RefNotPermitted", message };
}

/** Weir imports only TCP ports. */
export function tcpPorts({ spec }: Service): ServicePort[] {
  return (spec.ports ?? []).filter(({ protocol = "TCP" }) => protocol === "TCP");
}

/** A Weir service, and its port if it has several. */
export interface ResolvedBackend {
  readonly service: string;
  readonly port?: string;
}

/** Unsupported `appProtocol` values: these backends expect TLS, but would receive plaintext. */
const TLS_PROTOCOLS = ["https", "tls", "kubernetes.io/wss"];

export function resolveBackend(
  cluster: ClusterResources,
  route: GatewayApiRoute,
  reference: ObjectReference,
): ResolvedBackend | ConditionProblem {
  const { name, namespace = route.metadata.namespace, port: number } = reference;
  if (!isCoreKind(reference, "Service"))
    return { reason: "InvalidKind", message: `the backend ${name} is not a Service` };
  const from = { kind: route.kind, namespace: route.metadata.namespace };
  const refusal = whyNotGranted(cluster, from, { kind: "Service", namespace, name });
  if (refusal !== undefined) return refusal;
  const key = `${namespace}/${name}`;
  const service = cluster.services.get(key);
  if (service === undefined)
    return { reason: "BackendNotFound", message: `there is no Service ${key}` };
  if (service.spec.type === "ExternalName")
    return { reason: "InvalidKind", message: `the Service ${key} has the type ExternalName` };
  const ports = tcpPorts(service);
  const port = ports.find((one) => one.port === number);
  if (port === undefined)
    return { reason: "BackendNotFound", message: `the Service ${key} has no TCP port ${number}` };
  if (TLS_PROTOCOLS.includes(port.appProtocol ?? "")) {
    const message = `the appProtocol ${port.appProtocol} of the Service ${key} is not supported`;
    return { reason: "UnsupportedProtocol", message };
  }
  // Omit the name of a single port, because self-registered instances may name that port differently.
  return ports.length > 1 && port.name ? { service: key, port: port.name } : { service: key };
}
