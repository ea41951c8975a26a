import type { KubernetesKind } from "./object.ts";

export const SERVICE_KIND: KubernetesKind = {
  apiVersion: "v1",
  kind: "Service",
  plural: "services",
};

/**
 * A pod annotation: with `"true"`, the pod gets requests only while the Kubernetes Service of the same name as its mesh
 * service selects it.
 */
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
