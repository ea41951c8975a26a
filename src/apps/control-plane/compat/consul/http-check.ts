import { withoutBrackets } from "../../../../core/model/host-port.ts";
import type { HttpProbeTarget, ProbeResult, Prober } from "../../../../ports/prober.ts";

/** As in Go's HTTP client, which Consul uses. */
const MAX_REDIRECTS = 10;
const REDIRECTS = [301, 302, 303, 307, 308];

/** The status by which a program says that it is busy: a warning. */
export const BUSY = 429;

/** Probes by Consul's rules: redirects are followed, and only 2xx and 429 pass. */
export function consulProber(prober: Prober): Prober {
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
      const next =
        REDIRECTS.includes(status) && count < MAX_REDIRECTS && redirected(target, status, location);
      if (!next) return { ...result, ok: (status >= 200 && status < 300) || status === BUSY };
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

function redirected(
  from: HttpProbeTarget,
  status: number,
  location: string | undefined,
): HttpProbeTarget | undefined {
  const base = URL.parse(
    `${from.tls ? "https" : "http"}://${from.authority ?? from.host}${from.path}`,
  );
  const url = base && location !== undefined ? URL.parse(location, base.href) : null;
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  const { method = "GET", body = "", ...rest } = from;
  const request = { path: url.pathname + url.search, ...(status >= 307 && { method, body }) };
  if (url.origin === base?.origin) return { ...rest, ...request };
  // Headers may hold credentials, and stay with their host.
  const isSameHost = url.hostname === base?.hostname;
  const isSecure = url.protocol === "https:";
  return {
    kind: "http",
    host: isSameHost ? from.host : withoutBrackets(url.hostname),
    port: Number(url.port || (isSecure ? 443 : 80)),
    authority: url.host,
    ...request,
    ...(isSameHost && from.headers && { headers: from.headers }),
    ...(isSecure && { tls: { serverName: url.hostname, isTrusted: from.tls?.isTrusted ?? false } }),
  };
}
