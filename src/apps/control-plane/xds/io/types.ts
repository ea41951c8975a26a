import type { XdsType } from "../core/resource.ts";

export const TYPE_URLS: Readonly<Record<XdsType, string>> = {
  listener: "type.googleapis.com/envoy.config.listener.v3.Listener",
  route: "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
  cluster: "type.googleapis.com/envoy.config.cluster.v3.Cluster",
  endpoints: "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
  member: "type.googleapis.com/envoy.config.endpoint.v3.LbEndpoint",
  filter: "type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig",
};

const TYPES = new Map(Object.entries(TYPE_URLS).map(([type, url]) => [url, type as XdsType]));

/** @returns `undefined` for a type that Weir does not serve */
export function typeOfUrl(url: string): XdsType | undefined {
  return TYPES.get(url);
}
