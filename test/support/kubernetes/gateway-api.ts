/** Builders of Gateway API objects for tests. The default namespace is `shop`. */
import type {
  ClusterResources,
  Gateway,
  GatewayApiRoute,
  GatewayClass,
  ListenerSpec,
  ReferenceGrant,
  RouteRule,
  Secret,
  Service,
} from "../../../src/apps/kubernetes/gateways/core/objects.ts";
import { GATEWAY_API_GROUP, keyOf } from "../../../src/apps/kubernetes/gateways/core/objects.ts";
import { translateCluster } from "../../../src/apps/kubernetes/gateways/core/translate.ts";
import { checkRule } from "../../../src/apps/kubernetes/gateways/weir-routes.ts";

export const GATEWAY_CONTROLLER = "weir.mesh/gateway";

export const GATEWAY_CLASS: GatewayClass = {
  metadata: { name: "weir" },
  spec: { controllerName: GATEWAY_CONTROLLER },
};

export const HTTP_LISTENER: ListenerSpec = { name: "http", port: 80, protocol: "HTTP" };

/** Builds an HTTPS listener. @param secret the certificate's Secret, as `NAME` or `NAMESPACE/NAME` */
export function httpsListener(secret: string, more: Partial<ListenerSpec> = {}): ListenerSpec {
  return {
    name: "https",
    port: 443,
    protocol: "HTTPS",
    tls: { certificateRefs: [named(secret)] },
    ...more,
  };
}

function named(key: string) {
  const [name = "", namespace = "shop"] = key.split("/").reverse();
  return { name, namespace };
}

export function aGateway(
  listeners: readonly ListenerSpec[] = [HTTP_LISTENER],
  more: object = {},
): Gateway {
  return { metadata: named("edge"), spec: { gatewayClassName: "weir", listeners, ...more } };
}

/** Builds a route rule with these services as backends, each given as `NAME` or `NAMESPACE/NAME`. */
export function aRuleForServices(...services: string[]): RouteRule {
  return { backendRefs: services.map((key) => ({ ...named(key), port: 80 })) };
}

/** Builds an HTTPRoute whose parent is the Gateway `shop/edge`, unless `more` overrides that. */
export function aRoute(
  key: string,
  rules: readonly RouteRule[],
  more: Partial<GatewayApiRoute["spec"]> = {},
): GatewayApiRoute {
  return {
    kind: "HTTPRoute",
    metadata: named(key),
    spec: { parentRefs: [named("edge")], rules, ...more },
  };
}

export function aService(key: string, spec: Service["spec"] = {}): Service {
  return { metadata: named(key), spec: { ports: [{ port: 80 }], ...spec } };
}

export function aSecret(key: string, cert = "cert", privateKey = "key"): Secret {
  return { metadata: named(key), data: { "tls.crt": btoa(cert), "tls.key": btoa(privateKey) } };
}

/** Builds a ReferenceGrant in the namespace `other`, for references from `shop`. */
export function aGrant(from: string, kind: string, name?: string): ReferenceGrant {
  const spec = {
    from: [{ group: GATEWAY_API_GROUP, kind: from, namespace: "shop" }],
    to: [{ group: "", kind, ...(name && { name }) }],
  };
  return { metadata: named("other/grant"), spec };
}

export interface ClusterObjects
  extends Partial<Pick<ClusterResources, "classes" | "gateways" | "routes" | "grants">> {
  readonly services?: readonly Service[];
  readonly foreign?: readonly string[];
}

/**
 * Translates a cluster that by default has a class, a Gateway, the Services `a`, `b` and `other/a`, and the Secrets
 * `good`, `bad` and `other/good`.
 */
export function translateObjects({ services = [], foreign = [], ...objects }: ClusterObjects) {
  const byKey = <T extends Secret | Service>(all: T[]) =>
    new Map(all.map((one) => [keyOf(one), one]));
  const cluster: ClusterResources = {
    classes: [GATEWAY_CLASS],
    gateways: [aGateway()],
    routes: [],
    grants: [],
    ...objects,
    services: byKey([...["a", "b", "other/a"].map((key) => aService(key)), ...services]),
    secrets: byKey(["good", "bad", "other/good"].map((key) => aSecret(key))),
    namespaces: new Map([["other", { metadata: { name: "other", labels: { team: "blue" } } }]]),
  };
  const checkCertificate = ({ metadata }: Secret) =>
    metadata.name === "bad" ? "it is not PEM" : undefined;
  const context = {
    controllerName: GATEWAY_CONTROLLER,
    managedBy: "test",
    foreign: new Set(foreign),
  };
  return translateCluster(cluster, { ...context, checkRule, checkCertificate });
}
