import { MAX_REDIRECTS, probeRedirectTarget } from "../../../../client/probe-redirect.ts";
import type { HttpProbeTarget, ProbeResult, Prober } from "../../../../shared/probe/prober.ts";

/** The HTTP status of an overloaded application, which gives the check the status `warning`. */
export const BUSY_HTTP_STATUS = 429;

/** Probes by Consul's rules: redirects are followed, and only 2xx and 429 pass. */
export function withConsulHttpRules(prober: Prober): Prober {
  const probe = async (
    first: HttpProbeTarget,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<ProbeResult> => {
    let target = first;
    for (let count = 0; ; count++) {
      const result = await prober.probe(target, timeoutMs, signal);
      const { status, location } = result;
      if (status === undefined) return result;
      const next = count < MAX_REDIRECTS && probeRedirectTarget(target, status, location);
      if (!next)
        return { ...result, ok: (status >= 200 && status < 300) || status === BUSY_HTTP_STATUS };
      target = next;
    }
  };
  return {
    probe: (target, timeoutMs, signal) =>
      target.kind === "http"
        ? probe(target, timeoutMs, signal)
        : prober.probe(target, timeoutMs, signal),
  };
}
