import type { ExternalEndpointSummary } from "../discovery/core/external-view.ts";
import type { AgentView } from "../discovery/watch/agent-views.ts";
import type { ListImportsResponse, ListRegionsResponse } from "../gen/weir/v1/region.ts";
import type { RolloutStatus } from "../gen/weir/v1/route.ts";
import type { AccessRule, AccessSpec } from "../identity/core/access-rules.ts";
import type { ClusterMember } from "../replication/cluster-status.ts";
import type { LimitsSpec } from "../routing/core/limits/limit-spec.ts";
import type { GuardSpec, MatchSpec } from "../routing/core/route-spec.ts";
import type { EndpointState } from "../shared/core/endpoint.ts";
import type { Instance } from "../shared/core/instance.ts";
import type { ReportedStatus } from "../shared/core/status-report.ts";
import type { ExplainedWeight } from "../shared/core/weight-source.ts";
import type { TrafficEvidence } from "../telemetry/core/health/main-cause.ts";
import type { ConnectionStats } from "../telemetry/core/recent-connections.ts";
import type { TrafficStats } from "../telemetry/core/recent-traffic.ts";
import type { RequestStats } from "../telemetry/core/request-stats.ts";
import type { RouteTrafficStats } from "../telemetry/core/route-stats-store.ts";
import type { TapBatch } from "../telemetry/core/tap/tap.ts";
import type { AlarmReport, ReportedAlarm } from "./alarms.ts";
import type { Bypass } from "./callers.ts";
import type { Finding } from "./finding.ts";
import type { MeshEvent } from "./mesh-event.ts";
import type { ServerResources, ServerStatus } from "./registry-service.ts";

/**
 * Maps the path of each admin page that the dashboard reads to the type of the page's response body. A key that ends in
 * `?` is a page about one service, which the query string names.
 */
export interface AdminPages {
  readonly status: ServerStatus &
    ServerResources & {
      /** The name under which the server knows the sender of the request. */
      readonly caller: string;
    };
  readonly members: { readonly members: readonly ClusterMember[] };
  readonly agents: readonly AgentView[];
  /** The problems that the agents of all replicas report. */
  readonly reported: ReportedStatus;
  readonly "reported?": ReportedStatus;
  readonly events: readonly MeshEvent[];
  readonly alarms: Omit<AlarmReport, "alarms"> & {
    /** The alarms that are currently firing. */
    readonly alarms: readonly (ProblemRow & { readonly startedAtMs: number })[];
    /** The problems that have not lasted long enough to fire their alarm. */
    readonly pending: readonly ProblemRow[];
  };
  readonly regions: ListRegionsResponse;
  readonly "imports?": ListImportsResponse;
  readonly findings: readonly Finding[];
  /** The names under which the gateways appear as callers in `traffic`. */
  readonly gateways: { readonly gateways: readonly string[] };
  readonly traffic: { readonly services: readonly ServiceRow[] };
  /** Per-minute values for the last hour, oldest first, by `NAMESPACE/NAME`. */
  readonly trends: Readonly<
    Record<string, readonly (readonly [perSecond: number | null, failedShare: number])[]>
  >;
  readonly "traffic?": {
    readonly endpoints: readonly (TrafficStatsRow & { readonly id: string })[];
    readonly callers: ServiceRow["callers"];
    /** The statistics per operation. Operations with failures come first. */
    readonly operations: readonly {
      readonly name: string;
      readonly requests: RequestsRow | undefined;
    }[];
    readonly lastMinutes: readonly HistoryRow[];
    readonly lastHour: readonly HistoryRow[];
  };
  readonly "instances?": readonly InstanceRow[];
  /** The instances of all services whose id or address contains the text `q`. */
  readonly search: {
    readonly instances: readonly Record<"namespace" | "service" | "id" | "address", string>[];
    /** The number of further matches. */
    readonly moreCount: number;
  };
  readonly "routes?": {
    readonly rollout: RolloutStatus | undefined;
    readonly routes: readonly RouteTrafficStats[];
    /** The number of routes omitted because they have the fewest requests. */
    readonly moreCount: number;
  };
  /** The service's Route, Limits and Access, as this replica delivers them to agents. */
  readonly "rules?": {
    readonly rules: readonly {
      readonly name: string;
      /** Absent if the rule applies to every request. */
      readonly matches?: readonly MatchSpec[] | undefined;
      /** Empty if the rule responds with a redirect. Each share is from 0 to 1. */
      readonly backends: readonly { readonly name: string; readonly share: number }[];
      /** The names of the pure fallbacks, in order; absent if there are none. */
      readonly fallbacks?: readonly string[];
      /** The names of the rule's other fields, such as `timeout` or `mirror`. */
      readonly settings: readonly string[];
    }[];
    readonly guards: readonly (Pick<GuardSpec, "matches" | "except"> & {
      readonly name: string;
      readonly checks: readonly string[];
    })[];
    readonly limits: LimitsSpec;
    readonly access: AccessSpec & {
      /** Set if this release cannot read the service's Access. */
      readonly isUnreadable?: true;
      /** Set if the empty `allow` list is the default of the mesh. */
      readonly isDefault?: true;
      /** The callers that may enter an isolated namespace. Absent for a caller that may not list the namespace. */
      readonly namespaceAllow?: readonly AccessRule[] | undefined;
      /** The number of instances without mutual TLS, which enforce no access rules. */
      readonly unguardedCount: number;
      /** The first instances at which a caller can get around strict mode, the rules or the guards. */
      readonly bypasses: readonly Bypass[];
      readonly bypassCount: number;
      /** The number of instances whose own ports are left to a firewall that Weir cannot verify. */
      readonly firewalledCount: number;
    };
  };
  readonly "tap?": Omit<TapBatch, "services" | "requests"> & {
    readonly requests: readonly (TapBatch["requests"][number] & {
      /** The service that sent an outgoing request, as `NAMESPACE/NAME`. Absent if it is unknown. */
      readonly caller?: string | undefined;
    })[];
  };
  /** Empty if the service has no policy. */
  readonly "policy?": {
    readonly balancing?: string | undefined;
    readonly changedBy?: string;
    readonly changedAtMs?: number;
  };
}

export type ProblemRow = Omit<ReportedAlarm, "isFiring"> & {
  readonly evidence?: TrafficEvidence | undefined;
  /** `RULE SUBJECT` of the problem that this one follows from. */
  readonly causedBy?: string | undefined;
  /** The other services whose problems follow from this one. */
  readonly affects?: readonly string[] | undefined;
};

/** The type of a body after JSON serialisation, in which maps become objects. */
export type JsonDecoded<T> =
  T extends ReadonlyMap<string, infer Value>
    ? Readonly<Record<string, Value>>
    : T extends string | number
      ? T
      : { readonly [K in keyof T]: JsonDecoded<T[K]> };

/** Statistics in JSON form. A latency is `null` if it is unknown or beyond the last histogram bucket. */
export type StatsJson<Of = Omit<TrafficStats, "retried">> = {
  readonly [K in keyof Of]: undefined extends Of[K] ? number | null : number;
};

/** Statistics per request, as seen by callers. `TrafficStatsRow` counts individual attempts instead. */
export interface RequestsRow extends StatsJson<Omit<RequestStats, "causes">> {
  readonly causes: readonly (RequestStats["causes"][number] & { readonly text: string })[];
}

export interface TrafficStatsRow extends StatsJson {
  /** The causes of the attempts that failed and were retried. Absent if there were none. */
  readonly retried?: RequestsRow["causes"];
  readonly connections?: ConnectionStats | undefined;
  readonly requests?: RequestsRow | undefined;
}

/** A service with its instance counts by state. Statistics are absent if it had no traffic in the last hour. */
export interface ServiceRow
  extends Partial<TrafficStatsRow>,
    Readonly<Record<EndpointState, number>> {
  readonly namespace: string;
  readonly name: string;
  /** The exporting region, if the service is an import. */
  readonly region?: string;
  /** Why an import's instances may be unusable, whatever their last known states are. */
  readonly importProblem?: string;
  /** Present only for an ExternalService. Its endpoints do not count as instances. */
  readonly externalEndpoints?: readonly ExternalEndpointSummary[];
  /** The kinds of the service's resources. Present only for a service that is listed for their sake. */
  readonly configuredBy?: readonly string[];
  /** Set if the service's Route serves requests without instances, as a gateway's Route does. */
  readonly isRouted?: true;
  /** Set while a caller has ejected one of the service's instances after failures. */
  readonly hasEjected?: true;
  readonly instances: number;
  /** The balancing policy that the service's instances request, or `""`. */
  readonly balancing: string;
  readonly callers: readonly (TrafficStatsRow & {
    readonly source: string;
    readonly isEncrypted?: boolean;
  })[];
}

export type HistoryRow = readonly [
  seconds: number,
  /** `null` for a gap, in which the traffic is unknown. */
  perSecond: number | null,
  failedShare: number,
  p50Ms: number | null,
  p99Ms: number | null,
];

export interface InstanceRow extends Instance {
  readonly state: EndpointState;
  readonly draining: boolean;
  /** The weight sent to clients, whereas `weight` is the registered weight. */
  readonly effective: ExplainedWeight;
  readonly leaseRemainingMs: number;
  readonly session: string;
  /** Why callers do not use the instance. Absent if this replica knows no reason. */
  readonly whyUnused?: string | undefined;
  /** Present in maintenance. It has no fields if the record is unknown, or if the caller may not list maintenance. */
  readonly maintenance?:
    | {
        readonly reason?: string;
        readonly forMs?: number;
        /** Present if the maintenance covers a whole machine. */
        readonly machine?: string | undefined;
      }
    | undefined;
}
