/** Messages between the load generator and its parent process. */

/** An agent that receives a share of the load. */
export interface LoadTarget {
  readonly id: string;
  /** The agent's origin: `http://127.0.0.1:PORT`. */
  readonly origin: string;
}

export interface LoadOptions {
  readonly targets: readonly LoadTarget[];
  /** The total rate. Each request is sent on schedule, even if earlier requests are still in flight. */
  readonly requestsPerSecond: number;
  /** Share of requests for `/slow`, which takes two seconds, 0..1. */
  readonly slowShare: number;
  /** The body size of each POST, which is every fifth request. Default: 1,024. */
  readonly bodyBytes?: number;
  /** The `host` header. Default: `orders.weir`. */
  readonly host?: string;
}

/**
 * - `on`: every result counts.
 * - `restarting`: refused connections are counted separately, because nothing was sent. Other results count.
 * - `off`: the target receives no requests.
 */
export type LoadTargetMode = "on" | "restarting" | "off";

export type LoadCommand =
  | { readonly type: "start"; readonly options: LoadOptions }
  | { readonly type: "mode"; readonly target: string; readonly mode: LoadTargetMode }
  | { readonly type: "report"; readonly id: number }
  | { readonly type: "finish"; readonly id: number };

/** A request that did not get a complete 2xx response with an `x-instance` header in time. */
export interface LoadFailure {
  readonly startMs: number;
  readonly endMs: number;
  readonly target: string;
  readonly method: string;
  readonly status: number;
  readonly error: string;
  readonly instance: string;
}

/** The responses from one instance through one target. Times are wall-clock milliseconds. */
export interface InstanceResponses {
  readonly target: string;
  readonly instance: string;
  readonly count: number;
  readonly lastStartMs: number;
  readonly lastEndMs: number;
}

export interface LoadTestReport {
  readonly requests: number;
  readonly posts: number;
  readonly failed: number;
  readonly failedGets: number;
  readonly refusedWhileRestarting: number;
  readonly inFlight: number;
  /** Duration of the load. */
  readonly seconds: number;
  /** Excludes the requests for `/slow`. */
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number };
  /** The details of the first failures; later failures are only counted. */
  readonly failures: readonly LoadFailure[];
  readonly served: readonly InstanceResponses[];
}

export interface LoadReportMessage {
  readonly id: number;
  readonly report: LoadTestReport;
}
