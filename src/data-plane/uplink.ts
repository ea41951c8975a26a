import type { EndpointWatch, EndpointWatchOptions } from "../client/endpoint-watch.ts";
import type { SharedLimits } from "./limits/shared-limits.ts";
import type { ServiceTable } from "./upstream/service-table.ts";

/** Where a data plane gets its services and sends its reports: a Watch, or the primary of an agent with workers. */
export type Uplink = Pick<
  EndpointWatch,
  | "state"
  | "lastHeardAtMs"
  | "start"
  | "stop"
  | "subscribe"
  | "unsubscribe"
  | "becameIdle"
  | "reportTraffic"
  | "reportDemand"
>;

export interface UplinkOptions {
  readonly table: ServiceTable;
  readonly limits: SharedLimits;
}

export type WatchParts = Pick<EndpointWatchOptions, "services" | "requests" | "onLimits">;

/** @param openWatch makes the data plane's Watch, for an uplink that needs it */
export type OpenUplink = (
  options: UplinkOptions,
  openWatch: (parts: WatchParts) => EndpointWatch,
) => Uplink;

export const directUplink: OpenUplink = ({ table, limits }, openWatch) =>
  openWatch({ services: table, requests: table, onLimits: (shares) => limits.apply(shares) });
