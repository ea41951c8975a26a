import type { ProbeResult, Prober, ProbeTarget } from "../shared/probe/prober.ts";

const LOOPBACKS = ["127.0.0.1", "::1"];

/**
 * Wraps a prober to find a local program's address. Until a probe succeeds, a refused connection is retried on both
 * loopback addresses, because `localhost` can mean either. After a success the search stops, because a listener on
 * another address would be a different program.
 * @param otherHost an additional address to try
 * @param found receives the address that accepts connections, and returns the probe's result
 */
export function withLoopbackSearch(
  prober: Prober,
  otherHost: string | undefined,
  found: (host: string) => ProbeResult,
): Prober {
  const hosts = otherHost === undefined ? LOOPBACKS : [...LOOPBACKS, otherHost];
  let hasPassed = false;
  const probe = async (target: ProbeTarget, timeoutMs: number, signal: AbortSignal) => {
    const result = await prober.probe(target, timeoutMs, signal);
    hasPassed ||= result.ok;
    return result;
  };
  return {
    async probe(target, timeoutMs, signal) {
      const result = await probe(target, timeoutMs, signal);
      if (hasPassed || !result.isRefused) return result;
      for (const host of hosts.filter((other) => other !== target.host)) {
        const { ok } = await prober.probe(
          { kind: "tcp", host, port: target.port },
          timeoutMs,
          signal,
        );
        if (!ok) continue;
        // Probe again, because the program may have just started listening on all addresses.
        const again = await probe(target, timeoutMs, signal);
        return again.isRefused ? found(host) : again;
      }
      return result;
    },
  };
}
