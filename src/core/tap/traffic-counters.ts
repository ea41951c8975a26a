import type { ConnectionCounts } from "../telemetry/connection-counts.ts";

/** What an agent's `/traffic` page counts. Every count only grows; a program compares two answers. Times are in milliseconds. */
export interface TrafficCounters {
  /** By a clock that begins anew with each run of the agent. */
  readonly atMs: number;
  /** Upper bounds of the buckets in `latencyCounts`; one more takes what is slower. */
  readonly latencyBoundsMs: readonly number[];
  readonly services: readonly ServiceCounters[];
}

/** Attempts: a request that is retried counts again. */
export interface AttemptCounters {
  readonly inFlight: number;
  readonly begun: number;
  readonly succeeded: number;
  readonly failed: number;
  /** Attempts that ended by bucket, without cancelled ones. Buckets at the end that are empty may be left out. */
  readonly latencyCounts: readonly number[];
  /** Of those, the ones in the lower half of their bucket; left out by an earlier release. */
  readonly latencyLowerCounts?: readonly number[] | undefined;
  /** It is missing until the first TCP connection or upgraded connection. */
  readonly connections?: ConnectionCounts | undefined;
}

/** The sum of all its endpoints, also of those that have left. */
export interface ServiceCounters extends AttemptCounters {
  /** `namespace/service`. */
  readonly service: string;
  readonly ejections: number;
  readonly endpoints: readonly EndpointCounters[];
}

export interface EndpointCounters extends AttemptCounters {
  readonly id: string;
  /** Another process begins with 0. */
  readonly registrationId: string;
  readonly weight: number;
  /** Why it gets no requests at the moment; `""` while it is not ejected. */
  readonly ejected: string;
}
