import type { KubernetesObject } from "../../../../shared/kubernetes/core/object.ts";
import type { GatewayPlan } from "./attachment.ts";
import { classRefusal, type PlannedListener } from "./listeners.ts";
import {
  type ConditionProblem,
  type Deployment,
  GATEWAY_API_GROUP,
  type GatewayApiRoute,
  type GatewayClass,
  type ObjectReference,
  type ParentStatus,
  type Service,
  type StatusCondition,
} from "./objects.ts";
import type { RouteParentResult } from "./translate.ts";

/** The condition types that this controller sets. Status updates preserve the entries of other controllers. */

const OWN_TYPES = ["Accepted", "Programmed", "ResolvedRefs", "Conflicted", "PartiallyInvalid"];

/** Messages are truncated, because the API server rejects a status message above 32,768 characters. */
const MAX_MESSAGE = 4_096;

function condition(type: string, problem: ConditionProblem | undefined): StatusCondition {
  if (problem === undefined) return { type, status: "True", reason: type, message: "" };
  return { type, status: "False", ...problem };
}

/** @param now the RFC 3339 time for conditions whose status changes */
function mergeStampedConditions(
  { metadata }: KubernetesObject,
  former: readonly StatusCondition[] | undefined,
  wanted: readonly StatusCondition[],
  now: string,
): StatusCondition[] {
  const own = wanted.map((one) => {
    const same = former?.find(({ type, status }) => type === one.type && status === one.status);
    const lastTransitionTime = same?.lastTransitionTime ?? now;
    const message = one.message.slice(0, MAX_MESSAGE);
    return { ...one, message, observedGeneration: metadata.generation, lastTransitionTime };
  });
  const isOwn = ({ type }: StatusCondition) => OWN_TYPES.includes(type);
  return inPlace(former ?? [], own, isOwn, (a, b) => a.type === b.type);
}

/** Replaces this controller's entries in place, so that two controllers do not keep reordering a list. */
function inPlace<Entry>(
  former: readonly Entry[],
  own: readonly Entry[],
  isOwn: (entry: Entry) => boolean,
  isSame: (a: Entry, b: Entry) => boolean,
): Entry[] {
  const kept = former.flatMap((entry) =>
    isOwn(entry) ? own.filter((one) => isSame(one, entry)) : [entry],
  );
  return [...new Set([...kept, ...own])];
}

/** The features whose conformance tests pass, in the order that the specification requires. */
const FEATURES = [
  "GRPCRoute",
  "GRPCRouteNamedRouteRule",
  "Gateway",
  "GatewayHTTPListenerIsolation",
  "GatewayInfrastructure",
  "GatewayPort8080",
  "HTTPRoute",
  "HTTPRouteBackendProtocolH2C",
  "HTTPRouteBackendProtocolWebSocket",
  "HTTPRouteBackendTimeout",
  "HTTPRouteCORS",
  "HTTPRouteDestinationPortMatching",
  "HTTPRouteHostRewrite",
  "HTTPRouteMethodMatching",
  "HTTPRouteNamedRouteRule",
  "HTTPRouteParentRefPort",
  "HTTPRoutePathRedirect",
  "HTTPRoutePathRewrite",
  "HTTPRoutePortRedirect",
  "HTTPRouteQueryParamMatching",
  "HTTPRouteRequestTimeout",
  "HTTPRouteResponseHeaderModification",
  "HTTPRouteSchemeRedirect",
  "ReferenceGrant",
];

export function gatewayClassStatus(own: GatewayClass, now: string) {
  const accepted = condition("Accepted", classRefusal(own));
  return {
    conditions: mergeStampedConditions(own, own.status?.conditions, [accepted], now),
    supportedFeatures: FEATURES.map((name) => ({ name })),
  };
}

export function routeStatus(
  route: GatewayApiRoute,
  verdicts: readonly RouteParentResult[],
  controllerName: string,
  now: string,
): { parents: ParentStatus[] } {
  const former = route.status?.parents ?? [];
  const isOwn = (entry: ParentStatus) => entry.controllerName === controllerName;
  const own = verdicts.map(({ parentRef, refusal, unresolved, dropped }) => {
    const wanted = [condition("Accepted", refusal), condition("ResolvedRefs", unresolved)];
    if (dropped !== undefined)
      wanted.push({ type: "PartiallyInvalid", status: "True", ...dropped });
    const before = former.find((one) => isOwn(one) && isSameParent(one.parentRef, parentRef));
    return {
      parentRef,
      controllerName,
      conditions: mergeStampedConditions(route, before?.conditions, wanted, now),
    };
  });
  return { parents: inPlace(former, own, isOwn, (a, b) => isSameParent(a.parentRef, b.parentRef)) };
}

function isSameParent(a: ObjectReference, b: ObjectReference): boolean {
  const fields = ["group", "kind", "namespace", "name", "port", "sectionName"] as const;
  return fields.every((field) => a[field] === b[field]);
}

export interface ProvisionedWorkload {
  readonly deployment: Deployment | undefined;
  readonly service: Service | undefined;
  /** Why the Gateway's Kubernetes objects or Weir Routes could not be written, if a write failed. */
  readonly problem: ConditionProblem | undefined;
}

export function gatewayStatus(plan: GatewayPlan, provisioned: ProvisionedWorkload, now: string) {
  const { gateway, listeners } = plan;
  const accepted = acceptance(plan);
  const pending = whyPending(plan, provisioned);
  const addresses = addressesOf(provisioned.service);
  const message = "its Service has no address yet; it needs a load balancer, or another type";
  const unassigned = addresses.length > 0 ? undefined : { reason: "AddressNotAssigned", message };
  const invalid =
    plan.documents.size > 0 ? undefined : { reason: "Invalid", message: accepted.message };
  const wanted = [accepted, condition("Programmed", invalid ?? pending ?? unassigned)];
  return {
    addresses,
    conditions: mergeStampedConditions(gateway, gateway.status?.conditions, wanted, now),
    listeners: listeners.map((listener) => {
      const { name } = listener.spec;
      const former = gateway.status?.listeners?.find((one) => one.name === name)?.conditions;
      return {
        name,
        supportedKinds: listener.kinds.map((kind) => ({ group: GATEWAY_API_GROUP, kind })),
        attachedRoutes: listener.routes.size,
        conditions: mergeStampedConditions(
          gateway,
          former,
          listenerConditions(plan, listener, pending),
          now,
        ),
      };
    }),
  };
}

function acceptance({ refusal, listeners }: GatewayPlan): StatusCondition {
  const invalid = listeners.filter(({ isServed }) => !isServed).map(({ spec }) => spec.name);
  if (refusal !== undefined || invalid.length === 0) return condition("Accepted", refusal);
  return {
    type: "Accepted",
    status: listeners.some((one) => one.refusal === undefined) ? "True" : "False",
    reason: "ListenersNotValid",
    message: `these listeners are not valid: ${invalid.join(", ")}`,
  };
}

function listenerConditions(
  plan: GatewayPlan,
  { refusal, unresolved, isServed }: PlannedListener,
  pending: ConditionProblem | undefined,
): StatusCondition[] {
  const invalid = {
    reason: "Invalid",
    message: (plan.refusal ?? refusal ?? unresolved)?.message ?? "",
  };
  const conflict =
    refusal?.reason === "ProtocolConflict"
      ? { status: "True", ...refusal }
      : { status: "False", reason: "NoConflicts", message: "" };
  return [
    condition("Accepted", refusal),
    condition("ResolvedRefs", unresolved),
    condition("Programmed", isServed ? pending : invalid),
    { type: "Conflicted", ...conflict },
  ];
}

/** Returns why a Gateway is not Programmed yet. Waits only for pod rollouts that a change to the Gateway caused. */
function whyPending(
  { gateway }: GatewayPlan,
  { deployment, problem }: ProvisionedWorkload,
): ConditionProblem | undefined {
  if (problem !== undefined) return problem;
  const { observedGeneration, replicas, updatedReplicas, availableReplicas } =
    deployment?.status ?? {};
  if (!availableReplicas)
    return { reason: "Pending", message: "no pod of its Deployment is ready" };
  const isRolledOut =
    observedGeneration === deployment?.metadata.generation && replicas === updatedReplicas;
  const wasProgrammed = gateway.status?.conditions?.some(
    (one) =>
      one.type === "Programmed" &&
      one.status === "True" &&
      one.observedGeneration === gateway.metadata.generation,
  );
  if (isRolledOut || wasProgrammed) return undefined;
  return { reason: "Pending", message: "its pods are being replaced" };
}

const MAX_ADDRESSES = 16;

function addressesOf(service: Service | undefined): { type: string; value: string }[] {
  const { type, clusterIP: ip } = service?.spec ?? {};
  const places: readonly { ip?: string | undefined; hostname?: string }[] =
    type === "LoadBalancer" ? (service?.status?.loadBalancer?.ingress ?? []) : [{ ip }];
  return places
    .flatMap(({ ip, hostname }) => {
      if (ip) return { type: "IPAddress", value: ip };
      return hostname ? { type: "Hostname", value: hostname } : [];
    })
    .slice(0, MAX_ADDRESSES);
}
