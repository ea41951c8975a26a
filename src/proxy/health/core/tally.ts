import { MOMENT_MS } from "../../../balancing/core/ejection-time.ts";
import type { FailureCause } from "../../../balancing/core/endpoint-health.ts";
import { chanceOf } from "../../../balancing/core/outlier-evidence.ts";

/** No single accident explains trouble with this many requests, operations, clients or instances. */
export const SEVERAL = 3;

/** Failures for this long are lasting. Most pauses are shorter, and a hung primary still loses its traffic within 10 s. */
export const PATIENCE_MS = 8_000;

/** An overloaded process with a low CPU limit can be silent or strained for this long. */
export const HICCUP_MS = 2 * MOMENT_MS;

/** This many errors need only outlast a hiccup. Fewer may come from a single client that keeps retrying. */
const MANY_ERRORS = 20;

/** Failures that no comparable success has refuted, and the successes among them. */
export class Tally {
  failures = 0;
  successes = 0;
  /** When the first failure began. */
  sinceMs = Number.POSITIVE_INFINITY;
  /** The cause and the end of the latest failure. */
  cause: FailureCause = "errors";
  failedAtMs = Number.NEGATIVE_INFINITY;
  /** Up to `SEVERAL` of the clients that had the failures. */
  readonly clients = new Set<number>();

  get spanMs(): number {
    return Math.max(0, this.failedAtMs - this.sinceMs);
  }

  /** @param askedAtMs when the request began. An error, unlike silence, begins only when it arrives. */
  add(cause: FailureCause, askedAtMs: number, nowMs: number): void {
    this.failures += 1;
    this.cause = cause;
    this.sinceMs = Math.min(this.sinceMs, cause === "errors" ? nowMs : askedAtMs);
    this.failedAtMs = nowMs;
  }

  addClient(client: number): void {
    if (this.clients.size < SEVERAL) this.clients.add(client);
  }

  /** Once several clients have failed, the others are presumed to fail too. */
  hasClient(client: number): boolean {
    return this.clients.size === SEVERAL || this.clients.has(client);
  }

  /** @param mayHurry whether many errors shorten the wait */
  isLasting(usualRate: number, maxChance: number, mayHurry = true): boolean {
    const { failures, successes, spanMs } = this;
    if (failures < SEVERAL) return false;
    if (this.cause !== "errors") return spanMs >= PATIENCE_MS;
    const neededMs = mayHurry && failures >= MANY_ERRORS ? HICCUP_MS : PATIENCE_MS;
    return spanMs >= neededMs && chanceOf(failures, successes, usualRate) < maxChance;
  }
}
