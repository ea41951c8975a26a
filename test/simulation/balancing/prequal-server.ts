export interface PrequalProbe {
  readonly inFlight: number;
  readonly latencyMs: number;
}

const KEPT = 64;

/** A server's recent latencies, grouped by the number of requests in flight when each request arrived. */
export class LatenciesByLoad {
  readonly #latencies: (number[] | undefined)[] = [];
  readonly #medians: (number | undefined)[] = [];

  add(inFlight: number, latencyMs: number): void {
    this.#latencies[inFlight] ??= [];
    const latencies = this.#latencies[inFlight];
    if (latencies.push(latencyMs) > KEPT) latencies.shift();
    this.#medians[inFlight] = undefined;
  }

  /** Returns the median latency at the nearest load level that has samples, or 0 if there are none. */
  medianAt(inFlight: number): number {
    for (let away = 0; away <= Math.max(inFlight, this.#latencies.length); away++) {
      const at = this.#latencies[inFlight - away] === undefined ? inFlight + away : inFlight - away;
      const latencies = this.#latencies[at];
      if (latencies === undefined) continue;
      this.#medians[at] ??= Float64Array.from(latencies).sort()[latencies.length >> 1];
      return this.#medians[at] ?? 0;
    }
    return 0;
  }
}
