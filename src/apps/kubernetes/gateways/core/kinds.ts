import type { KubernetesKind } from "../../../../shared/kubernetes/core/object.ts";
import { GROUP } from "./objects.ts";

function kindOf(
  apiVersion: string,
  kind: string,
  plural = `${kind.toLowerCase()}s`,
): KubernetesKind {
  return { apiVersion, kind, plural };
}

export const KINDS = {
  GatewayClass: kindOf(`${GROUP}/v1`, "GatewayClass", "gatewayclasses"),
  Gateway: kindOf(`${GROUP}/v1`, "Gateway"),
  HTTPRoute: kindOf(`${GROUP}/v1`, "HTTPRoute"),
  GRPCRoute: kindOf(`${GROUP}/v1`, "GRPCRoute"),
  // Older releases of the CRDs have no v1 ReferenceGrant.
  ReferenceGrant: kindOf(`${GROUP}/v1beta1`, "ReferenceGrant"),
  Namespace: kindOf("v1", "Namespace"),
  Service: kindOf("v1", "Service"),
  Secret: kindOf("v1", "Secret"),
  ServiceAccount: kindOf("v1", "ServiceAccount"),
  Deployment: kindOf("apps/v1", "Deployment"),
} as const;
