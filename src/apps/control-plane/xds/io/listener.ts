import { Listener } from "../../../../gen/envoy/config/listener/v3/listener.ts";
import { HttpConnectionManager } from "../../../../gen/envoy/extensions/filters/network/http_connection_manager/v3/http_connection_manager.ts";
import type { ServiceSession } from "../core/resource.ts";
import { packEnvoyAny } from "./any.ts";
import { ADS_CONFIG_SOURCE } from "./config-source.ts";
import { FAULT_FILTER, faultFilterConfig } from "./routes.ts";
import { sessionFilter } from "./session-filter.ts";

/** The listener is for a gRPC client, which uses the route of the same name. */
export function encodeListener(
  name: string,
  session?: ServiceSession,
  hasFaults = false,
): Uint8Array {
  const filters = [
    ...(session === undefined ? [] : [{ name: "session", value: sessionFilter(session) }]),
    ...(hasFaults ? [{ name: FAULT_FILTER, value: faultFilterConfig() }] : []),
    // Most clients reject a listener without the router filter.
    { name: "router", value: packEnvoyAny("extensions.filters.http.router.v3.Router") },
  ];
  const manager = HttpConnectionManager.encode({
    statPrefix: name,
    routeSpecifier: {
      $case: "rds",
      value: { configSource: ADS_CONFIG_SOURCE, routeConfigName: name },
    },
    httpFilters: filters.map(({ name: filter, value }) => ({
      name: filter,
      configType: { $case: "typedConfig", value },
      // Older versions of gRPC's C core do not support the session filter.
      isOptional: filter === "session",
    })),
  });
  return Listener.encode({
    name,
    apiListener: {
      apiListener: packEnvoyAny(
        "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
        manager,
      ),
    },
  }).finish();
}
