import type { KubernetesKind } from "./object.ts";

export const SERVICE_KIND: KubernetesKind = {
  apiVersion: "v1",
  kind: "Service",
  plural: "services",
};

/** A pod annotation that overrides the default of `excludesPod`. */
export const WHILE_SELECTED_ANNOTATION = "weir.mesh/while-selected";

export interface ServiceSelector {
  readonly type?: string | undefined;
  readonly selector?: Readonly<Record<string, string>> | null | undefined;
}

export function selectsPod(
  { type, selector }: ServiceSelector,
  labels: Readonly<Record<string, string>>,
): boolean {
  const wanted = Object.entries(selector ?? {});
  const isMatch = wanted.length > 0 && wanted.every(([key, value]) => labels[key] === value);
  return isMatch && type !== "ExternalName";
}

/**
 * Whether the Service with the name of a pod's mesh service keeps requests away from that pod. By default, a Service
 * without a selector does not, because the controller creates such a Service to export the service's machines.
 * @param whileSelected the value of the pod's `WHILE_SELECTED_ANNOTATION`
 */
export function excludesPod(
  service: ServiceSelector,
  labels: Readonly<Record<string, string>>,
  whileSelected: string | undefined,
): boolean {
  const namesBackends =
    service.type === "ExternalName" || Object.keys(service.selector ?? {}).length > 0;
  const isFollowed = whileSelected === undefined ? namesBackends : whileSelected !== "false";
  return isFollowed && !selectsPod(service, labels);
}
