import type { ConnectionCounts } from "../connection-counts.ts";
import type { OutsideHostCounts } from "../outside-host-counts.ts";

/** The cumulative counters on an agent's `/traffic` page. Clients compare two readings. Times are in milliseconds. */
export interface TrafficCounters {
  /** The time of the reading, on a clock that restarts with the agent. */
  readonly atMs: number;
  /** The upper bounds of the buckets in `latencyCounts`. One extra bucket holds all slower attempts. */
  readonly latencyBoundsMs: readonly number[];
  readonly services: readonly ServiceCounters[];
  /** Absent if one service was selected, or if calls to outside hosts do not pass through this agent. */
  readonly outsideHosts?: readonly OutsideHostCounts[] | undefined;
}

/** Counters of attempts. Each retry of a request counts as another attempt. */
export interface AttemptCounters {
  readonly inFlight: number;
  readonly begun: number;
  readonly succeeded: number;
  readonly failed: number;
  /** Completed attempts per latency bucket, excluding cancelled attempts. Trailing empty buckets may be omitted. */
  readonly latencyCounts: readonly number[];
  /** For each latency bucket, the attempts that fell in the bucket's lower half. */
  readonly latencyLowerCounts: readonly number[];
  /** Absent until the first TCP connection or upgraded connection. */
  readonly connections?: ConnectionCounts | undefined;
}

/** A service's counters: the sum over all its endpoints, including removed endpoints. */
export interface ServiceCounters extends AttemptCounters {
  /** `namespace/service`. */
  readonly service: string;
  /** When this service was read, because a long page is read in slices. Default: the time of the page. */
  readonly atMs?: number | undefined;
  readonly ejections: number;
  readonly endpoints: readonly EndpointCounters[];
}

export interface EndpointCounters extends AttemptCounters {
  readonly id: string;
  /** Identifies the instance's process. The counters restart at 0 for a new process. */
  readonly registrationId: string;
  readonly weight: number;
  /** The reason why the endpoint is ejected; `""` if it is not. */
  readonly ejected: string;
}
