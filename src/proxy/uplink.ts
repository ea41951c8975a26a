import type { EndpointWatch, EndpointWatchOptions } from "../client/endpoint-watch.ts";
import type { BackupMoveReport } from "../shared/core/backup-move.ts";
import type { FailoverReport } from "../shared/core/status-report.ts";
import type { SharedLimitSync } from "./limits/shared-limits.ts";
import type { ServiceTable } from "./upstream/service-table.ts";

/** A data plane's source of services and target for reports: a Watch stream, or a worker's primary process. */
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
> & {
  /** Passes on this process's failover state. @returns the state that this process reports for the agent */
  shareFailovers?(own: readonly FailoverReport[]): readonly FailoverReport[];
  /** Passes on this process's moves to backups. @returns the moves that this process reports for the agent */
  shareBackupMoves?(own: readonly BackupMoveReport[]): readonly BackupMoveReport[];
};

export interface UplinkOptions {
  readonly table: ServiceTable;
  readonly limits: SharedLimitSync;
  /** Called with the number of traffic reports that were dropped because no control plane is connected. */
  readonly onReportsDropped?: (count: number) => void;
}

export type UplinkWatchOptions = Pick<EndpointWatchOptions, "services" | "requests" | "onLimits">;

/** @param openWatch creates the data plane's Watch stream, if the uplink needs one */
export type UplinkFactory = (
  options: UplinkOptions,
  openWatch: (parts: UplinkWatchOptions) => EndpointWatch,
) => Uplink;

export const directUplink: UplinkFactory = ({ table, limits }, openWatch) =>
  openWatch({ services: table, requests: table, onLimits: (shares) => limits.apply(shares) });
