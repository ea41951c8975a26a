/**
 * The result of an attempt for balancing and statistics. `failure` is the endpoint's fault; of a `cancelled`
 * attempt only the duration counts. `refused` is a 4xx, which may be the client's fault or the endpoint's: statistics count it
 * as a success, and balancing holds it against an endpoint that refuses more than the others.
 */
export type Outcome = "success" | "refused" | "failure" | "cancelled";
