import type { ProbeResult, Prober, ProbeTarget } from "../ports/prober.ts";

const LOOPBACKS = ["127.0.0.1", "::1"];

/**
 * For a program of this machine that has never passed a probe: when it refuses the connection, looks for it on the loopback
 * addresses, because `localhost` means either one. Later it does not, because what listens there then is another program.
 *
 * @param otherHost a further address to look at
 * @param found gets the address that accepts connections. @returns the probe's result
 */
export function searchingProber(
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
        // The program may have begun to listen on all addresses just now.
        const again = await probe(target, timeoutMs, signal);
        return again.isRefused ? found(host) : again;
      }
      return result;
    },
  };
}
