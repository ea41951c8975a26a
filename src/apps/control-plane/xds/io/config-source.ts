import {
  ApiVersion,
  type ConfigSource,
} from "../../../../gen/envoy/config/core/v3/config_source.ts";

/** Directs the client to fetch a referenced resource over the same ADS stream. */
export const THIS_STREAM: ConfigSource = {
  configSourceSpecifier: { $case: "ads", value: {} },
  resourceApiVersion: ApiVersion.V3,
};

export const THIS_SERVER: ConfigSource = {
  configSourceSpecifier: { $case: "self", value: { transportApiVersion: ApiVersion.V3 } },
  resourceApiVersion: ApiVersion.V3,
};
