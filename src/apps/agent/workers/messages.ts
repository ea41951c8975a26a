import type { ServiceUpdate } from "../../../discovery/core/update.ts";
import type { Svid } from "../../../identity/mesh-identity.ts";
import type { AcmeCertificateState } from "../../../proxy/gateway.ts";
import type { LimitShare } from "../../../routing/core/limits/limit-spec.ts";
import type { BackupMoveReport } from "../../../shared/core/backup-move.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { FailoverReport } from "../../../shared/core/status-report.ts";
import type { ClusterTrust } from "../../../shared/core/trust.ts";
import type { ServiceTraffic } from "../../../telemetry/core/traffic-report.ts";
import type { PermitNotice, PermitRequest } from "./core/permit-ledger.ts";
import type { ProcessDemand } from "./core/process-shares.ts";
import type { PackedCounters } from "./merged-counters.ts";
import type { MetricsSnapshot } from "./metrics-snapshot.ts";

/** An update to a service's routing state, relative to the last update sent to this worker. */
export interface ServiceChange {
  readonly type: "service";
  readonly key: ServiceKey;
  /** The number of this update among all service updates sent to the worker. */
  readonly sequence: number;
  readonly record: Pick<ServiceUpdate, "defaults" | "resources"> | undefined;
  readonly exists: boolean;
  /** Whether `upserts` is a full snapshot instead of a delta. */
  readonly isWhole: boolean;
  readonly upserts: readonly Endpoint[];
  readonly removed: readonly string[];
  readonly evicted: readonly string[];
  /** The endpoints whose replacements the primary expects. */
  readonly restarting: readonly Endpoint[];
}

export interface WorkerCredentials {
  readonly svids: readonly [Svid, ...Svid[]];
  readonly trust: ClusterTrust;
}

export interface WorkerResponses {
  readonly metrics: MetricsSnapshot;
  readonly traffic: PackedCounters;
  /** The worker answers this query after applying all earlier `reload` messages. */
  readonly reloaded: true;
}

export type WorkerQuery = keyof WorkerResponses;

export type ToWorker<Settings> =
  | ServiceChange
  | PermitNotice
  | {
      readonly type: "start";
      readonly settings: Settings;
      readonly credentials: WorkerCredentials | undefined;
      readonly issued?: AcmeCertificateState | undefined;
    }
  | { readonly type: "issued"; readonly issued: AcmeCertificateState }
  | { readonly type: "reload"; readonly settings: Settings }
  | { readonly type: "credentials"; readonly credentials: WorkerCredentials }
  | { readonly type: "shares"; readonly shares: readonly LimitShare[] }
  | { readonly type: "ask"; readonly id: number; readonly question: WorkerQuery }
  | { readonly type: "tap"; readonly service: string }
  | { readonly type: "stop" };

/** A worker's counts of requests in flight to draining or removed endpoints. */
export interface WorkerInFlightCounts {
  readonly type: "busy";
  readonly key: ServiceKey;
  /** The sequence number of the last service update that the worker applied; 0 if only the counts changed. */
  readonly sequence: number;
  readonly counts: readonly (readonly [Endpoint, number])[];
}

export type ToPrimary =
  | WorkerInFlightCounts
  | PermitRequest
  | { readonly type: "listening" }
  | { readonly type: "subscribe" | "unsubscribe"; readonly key: ServiceKey }
  /** Sent once a second, even without traffic. */
  | { readonly type: "traffic"; readonly traffic: readonly ServiceTraffic[] }
  | { readonly type: "failovers"; readonly reports: readonly FailoverReport[] }
  | { readonly type: "backup-moves"; readonly reports: readonly BackupMoveReport[] }
  | { readonly type: "demand"; readonly demands: readonly ProcessDemand[] }
  | { readonly type: "answer"; readonly id: number; readonly answer: WorkerResponses[WorkerQuery] }
  | { readonly type: "tapped"; readonly records: readonly unknown[] };

/** The primary's handle to a worker. Messages are delivered in order until the worker exits. */
export interface WorkerProcess<Settings> {
  readonly pid: number;
  readonly send: (message: ToWorker<Settings>) => void;
  kill(): void;
  /** Resolves with the exit code or the signal. */
  readonly ended: Promise<string>;
}

export type WorkerFactory<Settings> = (
  listener: (message: ToPrimary) => void,
) => WorkerProcess<Settings>;
