import type { RouteSpec } from "../../../../routing/core/route-spec.ts";
import {
  attachToGateway,
  type GatewayPlan,
  ROUTE_TOO_LARGE,
  serviceParentProblem,
} from "./attachment.ts";
import { type CertificateCheck, classRefusal, gatewayRefusal, listenersOf } from "./listeners.ts";
import { portRouteKey } from "./names.ts";
import {
  type ClusterResources,
  type ConditionProblem,
  GATEWAY_API_GROUP,
  type Gateway,
  type GatewayApiRoute,
  type GatewayClass,
  keyOf,
  type ObjectReference,
} from "./objects.ts";
import { WeirRouteBuilder } from "./route-document.ts";
import { type RuleCheck, type TranslatedRoute, translateRoute } from "./rules.ts";

export interface TranslationContext {
  readonly controllerName: string;
  /** The `managedBy` value that marks this controller's Weir Routes. */
  readonly managedBy: string;
  /** The Weir Routes that this controller does not manage, as `NAMESPACE/NAME`. */
  readonly foreign: ReadonlySet<string>;
  readonly checkRule: RuleCheck;
  readonly checkCertificate: CertificateCheck;
}

export interface RouteParentResult
  extends Pick<TranslatedRoute, "refusal" | "unresolved" | "dropped"> {
  readonly parentRef: ObjectReference;
}

export interface GatewayTranslation {
  /** The GatewayClasses of this controller. */
  readonly classes: readonly GatewayClass[];
  readonly gateways: readonly GatewayPlan[];
  /** Each route's results by parent. Parents that belong to other controllers are omitted. */
  readonly verdicts: ReadonlyMap<GatewayApiRoute, readonly RouteParentResult[]>;
  /** The Weir Routes that should exist, by `NAMESPACE/NAME`. Excludes Routes that others manage. */
  readonly documents: ReadonlyMap<string, RouteSpec>;
  /** The Services that must be imported into Weir, as `NAMESPACE/NAME`. */
  readonly services: ReadonlySet<string>;
}

/** Translates Gateway API objects to Weir Routes and Gateway plans. The order of the objects does not matter. */
export function translateCluster(
  cluster: ClusterResources,
  context: TranslationContext,
): GatewayTranslation {
  const classes = cluster.classes.filter(
    (one) => one.spec.controllerName === context.controllerName,
  );
  const gateways = cluster.gateways.flatMap((gateway) => {
    const own = classes.find(({ metadata }) => metadata.name === gateway.spec.gatewayClassName);
    if (own === undefined || gateway.metadata.deletionTimestamp !== undefined) return [];
    return planOf(cluster, gateway, classRefusal(own) ?? gatewayRefusal(gateway), context);
  });
  const parents = new Parents(cluster, gateways, context);
  const routes = cluster.routes.toSorted(oldestFirst);
  const verdicts = new Map(routes.map((route) => [route, parents.attach(route)]));
  const documents = [...parents.ofPorts, ...parents.ofServices].filter(
    ([key]) => !context.foreign.has(key),
  );
  const backends = documents.flatMap(([, one]) =>
    [...one.routes].flatMap(({ services }) => [...services]),
  );
  return {
    classes,
    gateways,
    verdicts,
    documents: new Map(documents.map(([key, one]) => [key, one.spec(context.managedBy)])),
    services: new Set([...backends, ...parents.ofServices.keys()]),
  };
}

function planOf(
  cluster: ClusterResources,
  gateway: Gateway,
  refusal: ConditionProblem | undefined,
  { checkCertificate }: TranslationContext,
): GatewayPlan {
  const listeners = listenersOf(cluster, gateway, refusal, checkCertificate);
  const ports = [...Map.groupBy(listeners, ({ spec }) => spec.port)]
    .filter(([, those]) => those.some(({ isServed }) => isServed))
    .sort(([a], [b]) => a - b);
  const documents = new Map(
    ports.map(([port, those]) => [port, new WeirRouteBuilder(those.map(({ host }) => host))]),
  );
  return { gateway, refusal, listeners, documents };
}

/** Sorts routes in the specification's tie-breaking order: by age, then by name. */
function oldestFirst(a: GatewayApiRoute, b: GatewayApiRoute): number {
  const rank = (one: GatewayApiRoute) =>
    `${one.metadata.creationTimestamp} ${keyOf(one)} ${one.kind}`;
  return rank(a) < rank(b) ? -1 : 1;
}

class Parents {
  readonly ofPorts = new Map<string, WeirRouteBuilder>();
  readonly ofServices = new Map<string, WeirRouteBuilder>();
  readonly #gateways: ReadonlyMap<string, GatewayPlan>;
  readonly #cluster: ClusterResources;
  readonly #context: TranslationContext;

  constructor(
    cluster: ClusterResources,
    plans: readonly GatewayPlan[],
    context: TranslationContext,
  ) {
    this.#cluster = cluster;
    this.#context = context;
    this.#gateways = new Map(plans.map((plan) => [keyOf(plan.gateway), plan]));
    for (const { gateway, documents } of plans)
      for (const [port, document] of documents)
        this.ofPorts.set(portRouteKey(gateway, port), document);
  }

  attach(route: GatewayApiRoute): RouteParentResult[] {
    let translated: TranslatedRoute | undefined;
    return (route.spec.parentRefs ?? []).flatMap((parentRef) => {
      const {
        group = GATEWAY_API_GROUP,
        kind = "Gateway",
        namespace = route.metadata.namespace,
      } = parentRef;
      const key = `${namespace}/${parentRef.name}`;
      const plan =
        group === GATEWAY_API_GROUP && kind === "Gateway" ? this.#gateways.get(key) : undefined;
      if (plan === undefined && !(group === "" && kind === "Service")) return [];
      translated ??= translateRoute(this.#cluster, route, this.#context.checkRule);
      const refusal =
        plan === undefined
          ? this.#attachToService(key, translated, parentRef)
          : attachToGateway(this.#cluster, plan, translated, parentRef);
      const { unresolved, dropped } = translated;
      return { parentRef, refusal, unresolved, dropped: refusal ? undefined : dropped };
    });
  }

  #attachToService(key: string, translated: TranslatedRoute, reference: ObjectReference) {
    const service = this.#cluster.services.get(key);
    const refusal =
      serviceParentProblem(translated.route, service, reference) ?? translated.refusal;
    if (refusal !== undefined) return refusal;
    if (this.#context.foreign.has(key) || this.ofPorts.has(key)) return routeConflictProblem(key);
    const document = this.ofServices.get(key) ?? new WeirRouteBuilder();
    const step = document.prepare(translated, ["*"]);
    if (step === undefined) return ROUTE_TOO_LARGE;
    step();
    this.ofServices.set(key, document);
    return undefined;
  }
}

export function routeConflictProblem(key: string): ConditionProblem {
  const message = `the Weir Route ${key} has another author, and stays as it is; delete it to apply these rules`;
  return { reason: "Conflicted", message };
}
