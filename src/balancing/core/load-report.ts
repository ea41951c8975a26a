/** The load that an endpoint reports with a response. Untrusted, because any program can send a report. */
export interface LoadReport {
  /** The endpoint's requests in flight from all clients, excluding the current request. May be fractional. */
  readonly inFlight: number;
  /** The duration of a request when the endpoint is otherwise idle, in milliseconds; 0 if unknown. */
  readonly idleMs: number;
  /** The share of the endpoint's recent requests that failed, 0 to 1. */
  readonly errorRate: number;
}

/** A load report plus the metrics that weight-based balancers need, averaged over the last few seconds. */
export interface ServerLoadReport extends LoadReport {
  readonly meanInFlight: number;
  readonly requestsPerSecond: number;
  readonly failuresPerSecond: number;
}
