/** Agents choose the texts of causes, so their number needs a limit. */
const MAX_CANDIDATES = 32;

/** Each report with failures multiplies the earlier counts by this factor, so that a new cause can replace an old one. */
const DECAY = 0.95;

/** The lead that a cause needs to replace the main cause. Otherwise, alerts would alternate between equal causes. */
const MIN_LEAD = 1.5;

export interface FailureCause {
  /** The gRPC method or the HTTP method and path; `""` if unknown. */
  readonly operation: string;
  /** For example `500`, `timeout` or `refused by access`; `""` if unknown. */
  readonly cause: string;
}

export interface CauseCount extends FailureCause {
  count: number;
}

/** Finds the most frequent cause among recent failures. */
export class MainCauseTracker {
  #candidates: CauseCount[] = [];
  #main: CauseCount | undefined;

  get main(): FailureCause {
    return { operation: this.#main?.operation ?? "", cause: this.#main?.cause ?? "" };
  }

  add(failures: readonly CauseCount[]): void {
    const all = this.#candidates;
    for (const candidate of all) candidate.count *= DECAY;
    for (const { operation, cause, count } of failures) {
      const known = all.find((one) => one.operation === operation && one.cause === cause);
      if (known === undefined) all.push({ operation, cause, count });
      else known.count += count;
    }
    this.#candidates = all.sort((a, b) => b.count - a.count).slice(0, MAX_CANDIDATES);
    const [first] = this.#candidates;
    const main = this.#candidates.find((one) => one === this.#main);
    if (first !== undefined && first.count > MIN_LEAD * (main?.count ?? 0)) this.#main = first;
  }
}

/** The share of a service's traffic that a problem affects, from 0 to 1, and the problem's most frequent cause. */
export interface TrafficEvidence extends FailureCause {
  readonly share: number;
  /** The period that `share` covers. It ended `sinceLastFailureMs` ago. */
  readonly durationMs: number;
  readonly sinceLastFailureMs: number;
  /** Set if the problem is limited to these operations, newest first. Each share is of the operation's own requests. */
  readonly operations?: readonly { readonly name: string; readonly share: number }[] | undefined;
}
