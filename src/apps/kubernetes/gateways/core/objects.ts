/** The fields of Kubernetes objects that the translation reads. Source: Gateway API 1.6, standard channel. */

import type { CorsSpec } from "../../../../routing/core/filter-spec.ts";
import type { Labels } from "../../../../routing/core/route-spec.ts";
import { type KubernetesObject, objectKey } from "../../../../shared/kubernetes/core/object.ts";

export const GATEWAY_API_GROUP = "gateway.networking.k8s.io";

/** Returns an object's `NAMESPACE/NAME`. */
export function keyOf({ metadata }: KubernetesObject): string {
  return objectKey(metadata);
}

export interface StatusCondition {
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration?: number | undefined;
  readonly lastTransitionTime?: string;
}

/** The reason and message of a failed status condition. */
export type ConditionProblem = Pick<StatusCondition, "reason" | "message">;

export interface ObjectReference {
  readonly group?: string;
  readonly kind?: string;
  readonly namespace?: string;
  readonly name: string;
  readonly port?: number;
  readonly sectionName?: string;
}

export interface GatewayClass extends KubernetesObject {
  readonly spec: { readonly controllerName: string; readonly parametersRef?: ObjectReference };
  readonly status?: { readonly conditions?: readonly StatusCondition[] };
}

export interface LabelSelector {
  readonly matchLabels?: Labels;
  readonly matchExpressions?: readonly {
    readonly key: string;
    readonly operator: string;
    readonly values?: readonly string[];
  }[];
}

export interface ListenerSpec {
  readonly name: string;
  readonly port: number;
  readonly protocol: string;
  readonly hostname?: string;
  readonly tls?: {
    readonly mode?: string;
    readonly certificateRefs?: readonly ObjectReference[];
    readonly options?: Labels;
  };
  readonly allowedRoutes?: {
    readonly kinds?: readonly { readonly group?: string; readonly kind: string }[];
    readonly namespaces?: { readonly from?: string; readonly selector?: LabelSelector };
  };
}

export interface Gateway extends KubernetesObject {
  readonly spec: {
    readonly gatewayClassName: string;
    readonly listeners: readonly ListenerSpec[];
    readonly addresses?: readonly unknown[];
    readonly allowedListeners?: { readonly namespaces?: { readonly from?: string } };
    readonly infrastructure?: {
      readonly labels?: Labels;
      readonly annotations?: Labels;
      readonly parametersRef?: ObjectReference;
    };
  };
  readonly status?: {
    readonly conditions?: readonly StatusCondition[];
    readonly listeners?: readonly {
      readonly name: string;
      readonly conditions: readonly StatusCondition[];
    }[];
  };
}

export interface NamedValue {
  readonly type?: string;
  readonly name: string;
  readonly value: string;
}

export interface HeaderFilter {
  readonly set?: readonly NamedValue[];
  readonly add?: readonly NamedValue[];
  readonly remove?: readonly string[];
}

export interface UrlFilter {
  readonly hostname?: string;
  readonly path?: { readonly replaceFullPath?: string; readonly replacePrefixMatch?: string };
  readonly scheme?: string;
  readonly port?: number;
  readonly statusCode?: number;
}

export interface MirrorFilter {
  readonly backendRef: ObjectReference;
  readonly percent?: number;
  readonly fraction?: { readonly numerator: number; readonly denominator?: number };
}

export interface GatewayApiFilter {
  readonly type: string;
  readonly requestHeaderModifier?: HeaderFilter;
  readonly responseHeaderModifier?: HeaderFilter;
  readonly requestRedirect?: UrlFilter;
  readonly urlRewrite?: UrlFilter;
  readonly requestMirror?: MirrorFilter;
  readonly cors?: Partial<CorsSpec>;
  readonly extensionRef?: ObjectReference;
}

export interface RouteMatch {
  readonly path?: { readonly type?: string; readonly value?: string };
  readonly headers?: readonly NamedValue[];
  readonly queryParams?: readonly NamedValue[];
  /** An HTTP method in an HTTPRoute, or a service and method in a GRPCRoute. */
  readonly method?:
    | string
    | { readonly type?: string; readonly service?: string; readonly method?: string };
}

export interface BackendReference extends ObjectReference {
  readonly weight?: number;
  readonly filters?: readonly GatewayApiFilter[];
}

export interface RouteRule {
  readonly name?: string;
  readonly matches?: readonly RouteMatch[];
  readonly filters?: readonly GatewayApiFilter[];
  readonly backendRefs?: readonly BackendReference[];
  readonly timeouts?: { readonly request?: string; readonly backendRequest?: string };
}

export const ROUTE_KINDS = ["HTTPRoute", "GRPCRoute"] as const;

export interface ParentStatus {
  readonly parentRef: ObjectReference;
  readonly controllerName: string;
  readonly conditions: readonly StatusCondition[];
}

export interface GatewayApiRoute extends KubernetesObject {
  readonly kind: (typeof ROUTE_KINDS)[number];
  readonly spec: {
    readonly parentRefs?: readonly ObjectReference[];
    readonly hostnames?: readonly string[];
    readonly rules?: readonly RouteRule[];
  };
  readonly status?: { readonly parents?: readonly ParentStatus[] };
}

export interface ReferenceGrant extends KubernetesObject {
  readonly spec: {
    readonly from: readonly Omit<ObjectReference, "name">[];
    readonly to: readonly Partial<ObjectReference>[];
  };
}

export interface ServicePort {
  readonly name?: string;
  readonly port: number;
  readonly protocol?: string;
  readonly appProtocol?: string;
}

export interface Service extends KubernetesObject {
  readonly spec: {
    readonly type?: string;
    readonly clusterIP?: string;
    readonly ports?: readonly ServicePort[];
  };
  readonly status?: {
    readonly loadBalancer?: {
      readonly ingress?: readonly { readonly ip?: string; readonly hostname?: string }[];
    };
  };
}

export interface Secret extends KubernetesObject {
  /** Base64-encoded values. */
  readonly data?: Labels;
}

export interface Deployment extends KubernetesObject {
  readonly spec?: { readonly replicas?: number };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly updatedReplicas?: number;
    readonly availableReplicas?: number;
  };
}

/** The Kubernetes objects to translate. Maps are keyed by `NAMESPACE/NAME`, except `namespaces`, which is keyed by name. */
export interface ClusterResources {
  readonly classes: readonly GatewayClass[];
  readonly gateways: readonly Gateway[];
  readonly routes: readonly GatewayApiRoute[];
  readonly grants: readonly ReferenceGrant[];
  readonly services: ReadonlyMap<string, Service>;
  /** The Secrets of type `kubernetes.io/tls`. */
  readonly secrets: ReadonlyMap<string, Secret>;
  readonly namespaces: ReadonlyMap<string, KubernetesObject>;
}

/** Returns the fields not in `known`, such as fields of the experimental channel or of a later release. */
export function unknownFields(object: object, known: readonly string[]): string[] {
  return Object.keys(object).filter((field) => !known.includes(field));
}

export function unsupportedValue(message: string): ConditionProblem {
  return { reason: "UnsupportedValue", message };
}
