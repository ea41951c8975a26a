/** What a client did in one round. */
export interface Work {
  /** Transactions, commands or MiB. */
  readonly units: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** A running server on loopback, with its client. */
export interface Workload {
  readonly port: number;
  /** Runs one round against the port of a proxy. @throws Error if any of the work failed. */
  run(port: number): Promise<Work>;
  stop(): Promise<void>;
}

/** The size of a typical connection pool. */
export const CONNECTIONS = 16;

/** A proxy that stops forwarding must fail the benchmark instead of blocking it. */
export const ROUND_TIMEOUT_MS = 60_000;

export function percentilesOf(timesMs: readonly number[]): Omit<Work, "units"> {
  const sorted = Float64Array.from(timesMs).sort();
  const at = (share: number): number =>
    Number(sorted[Math.floor(sorted.length * share)]?.toFixed(3));
  return { p50Ms: at(0.5), p99Ms: at(0.99) };
}
