import { withoutBrackets } from "../shared/core/host-port.ts";
import type { HttpProbeTarget } from "../shared/probe/prober.ts";

/** The same redirect limit as in Go's HTTP client, which Consul and the kubelet use. */
export const MAX_REDIRECTS = 10;
const REDIRECTS = [301, 302, 303, 307, 308];

/** Returns the probe target that a redirect points to, or `undefined` if the response is not a redirect. */
export function probeRedirectTarget(
  from: HttpProbeTarget,
  status: number,
  location: string | undefined,
): HttpProbeTarget | undefined {
  if (!REDIRECTS.includes(status)) return undefined;
  const base = URL.parse(
    `${from.tls ? "https" : "http"}://${from.authority ?? from.host}${from.path}`,
  );
  const url = base && location !== undefined ? URL.parse(location, base.href) : null;
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  const { method = "GET", body = "", ...rest } = from;
  const request = { path: url.pathname + url.search, ...(status >= 307 && { method, body }) };
  if (url.origin === base?.origin) return { ...rest, ...request };
  // Headers may contain credentials, so they are not sent to a different host.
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
