/**
 * The result of one attempt, for balancing and statistics. A `failure` is the endpoint's fault. Only the duration of a
 * `cancelled` attempt counts. A `client_error` is a 4xx status, which either side may have caused: statistics count it as a
 * success, and balancing avoids an endpoint that returns more client errors than the other endpoints.
 */
export type AttemptOutcome = "success" | "client_error" | "failure" | "cancelled";
