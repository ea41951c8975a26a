import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** The window for rate-limiting logged refusals, so that retries and unknown callers cannot fill the disk. */
const WINDOW_MS = 60_000;
const MAX_REFUSALS_A_WINDOW = 200;

/** Contains only names and no request content, so that secrets never reach the log. */
export interface AuditEntry {
  readonly identity: string;
  readonly holder: string | undefined;
  readonly peer: string;
  readonly verb: string;
  readonly target: string;
}

export class AuditLog {
  refusedCount = 0;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #said = new Set<string>();
  #windowAtMs = Number.NEGATIVE_INFINITY;
  #unsaidCount = 0;

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  allowed(entry: AuditEntry, action: string, rule: string): void {
    this.#log.info({ audit: "allowed", ...entry, action, rule }, "a change was allowed");
  }

  refused(entry: AuditEntry, reason: string): void {
    this.refusedCount++;
    this.flush();
    const key = `${entry.verb} ${entry.target} ${entry.identity}`;
    if (this.#said.has(key) || this.#said.size >= MAX_REFUSALS_A_WINDOW) {
      this.#unsaidCount++;
      return;
    }
    this.#said.add(key);
    this.#log.warn({ audit: "refused", ...entry, reason }, "a call was refused");
  }

  /** If the rate-limit window has elapsed, logs the number of suppressed refusals and starts a new window. */
  flush(): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#windowAtMs < WINDOW_MS) return;
    const count = this.#unsaidCount;
    if (count > 0) this.#log.warn({ audit: "refused", count }, "more calls were refused");
    this.#windowAtMs = nowMs;
    this.#unsaidCount = 0;
    this.#said.clear();
  }
}
